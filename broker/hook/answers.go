package hook

import (
	"strings"
	"time"
)

// Request is the argument Q of a hook that can change a request and pass it on, with modifiers of the type R: *Register,
// *Publish, *Subscribe, *Unsubscribe or *Deliver.
type Request[Q, R any] interface {
	// With returns a copy of the request with the modifiers applied.
	With(R) Q
	// Merge returns modifiers with the effect of earlier and then later. Neither may be nil, and neither is changed.
	Merge(earlier, later R) R

	// restrict returns the answer that counts when a hook returns modifiers without a grant.
	restrict(Verdict, R) (Verdict, R)
	// describe lists modifiers for operators. It shows no payloads.
	describe(R) string
	// present reports whether a hook has returned modifiers.
	present(R) bool
	// fits reports whether modifiers may be kept while further hooks are asked, see Growth.
	fits(R) bool
	recorder() Recorder
}

// review checks the answer of one hook, and describes its modifiers if the call is recorded.
func review[Q Request[Q, R], R any](q Q, v Verdict, r R) (Verdict, R) {
	if v.composed || v.Decision >= Deny || !q.present(r) {
		return v, r
	}
	if v.Decision == Next {
		v.Changed = true
		v, r = q.restrict(v, r)
	}
	if q.recorder() != nil && v.Decision != Deny {
		v.Reason = joinReasons(v.Reason, q.describe(r))
	}
	return v, r
}

func joinReasons(a, b string) string { return strings.Trim(a+"; "+b, "; ") }

// Answers combines the answers of hooks that are asked about one request in turn. The chain uses it for plugins, and
// a plugin for its scripts or endpoints. Owned by one goroutine.
type Answers[Q Request[Q, R], R any] struct {
	first, current Q
	changes        R
	changed        bool // changes is set
	stale          bool // current lacks the last change

	file string // of the last change
	line int32
}

// NewAnswers returns the Answers for a request.
func NewAnswers[Q Request[Q, R], R any](q Q) Answers[Q, R] {
	return Answers[Q, R]{first: q, current: q}
}

// Request returns the request for the next hook, with the changes so far.
func (a *Answers[Q, R]) Request() Q {
	if a.stale {
		a.current, a.stale = a.first.With(a.changes), false
	}
	return a.current
}

// Add takes the answer of one script or endpoint, whose modifiers r may be nil, and reports a change to the Recorder of
// the request. It returns c.Verdict, or a refusal if the change requires a grant or exceeds the request's Growth. After any decision but Next the
// caller must ask no further hook.
func (a *Answers[Q, R]) Add(c Call, r R) Verdict {
	v, r := review(a.Request(), c.Verdict, r)
	if record := a.first.recorder(); record != nil && v.Changed {
		c.Verdict, c.Took = v, time.Since(c.Began)
		record(c)
	}
	a.keep(&v, r)
	return v
}

// keep adds the modifiers of a reviewed answer, unless it refuses. It makes v a refusal if they are passed on and do not fit.
func (a *Answers[Q, R]) keep(v *Verdict, r R) {
	if v.Decision == Deny || !a.first.present(r) {
		return
	}
	if a.changed {
		r = a.first.Merge(a.changes, r)
	}
	if v.Decision == Next && !a.first.fits(r) {
		*v = noRoom
		return
	}
	a.changes, a.changed, a.stale, a.file, a.line = r, true, true, v.File, v.Line
}

// Result returns the answer of a plugin whose last script or endpoint has answered v: the verdict, and all modifiers.
func (a *Answers[Q, R]) Result(v Verdict) (Verdict, R) {
	if a.changed && v.Decision == Next {
		v = Verdict{Changed: true, File: a.file, Line: a.line, Outage: v.Outage}
	}
	v.composed = a.changed
	return v, a.changes
}
