package admin

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
)

// Pattern is a regular expression from a user, as in the filter of a command. Its memory is bounded by its length, and a match ends with its
// request. Safe for concurrent use.
type Pattern struct{ re *regexp.Regexp }

const (
	maxRepeated = 1024    // instructions that repetitions may add to a pattern
	maxGroups   = 16      // a match keeps the positions of all groups for each instruction
	shortText   = 1 << 10 // bytes up to which a match is not interrupted
)

// CompilePattern is regexp.Compile, but refuses an expression whose repetitions or capturing groups need much memory.
func CompilePattern(expr string) (*Pattern, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if tree.MaxCap() > maxGroups {
		return nil, fmt.Errorf("the expression has more than %d capturing groups; write (?:...) instead", maxGroups)
	}
	if expandedSize(tree) > maxRepeated+2*len(expr) {
		return nil, errors.New("the repetitions make the expression too large; use smaller counts")
	}
	re, err := regexp.Compile("()" + expr) // the group avoids the analysis for one-pass matching, whose memory is not linear
	if err != nil {
		return nil, err
	}
	return &Pattern{re}, nil
}

// expandedSize estimates the number of instructions of an expression.
func expandedSize(re *syntax.Regexp) int {
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpRepeat:
		return max(1, re.Min, re.Max) * expandedSize(re.Sub[0])
	}
	n := 1
	for _, sub := range re.Sub {
		n += expandedSize(sub)
	}
	return n
}

// Matches reports whether text contains a match. Once ctx has ended it returns false, and the caller must report ctx.Err.
func (p *Pattern) Matches(ctx context.Context, text string) bool {
	if len(text) <= shortText {
		return ctx.Err() == nil && p.re.MatchString(text)
	}
	prefix, _ := p.re.LiteralPrefix()
	return strings.Contains(text, prefix) && p.re.MatchReader(interruptible{ctx, strings.NewReader(text)}) && ctx.Err() == nil
}

type interruptible struct {
	ctx  context.Context
	text *strings.Reader
}

func (r interruptible) ReadRune() (rune, int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, 0, err
	}
	return r.text.ReadRune()
}
