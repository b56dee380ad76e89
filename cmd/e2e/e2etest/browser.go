//go:build integration

package e2etest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// patience limits each wait for the browser. It allows for a busy machine.
const patience = 90 * time.Second

// window is the size and the colour scheme of a browser.
type window struct {
	width, height int64
	colours       string
}

// Browser is a headless Chromium with one tab.
type Browser struct {
	T     *testing.T
	ctx   context.Context
	Shots string // directory for screenshots; "" = none are taken

	window window

	mu   sync.Mutex
	said []string // errors that the page has logged
}

// StartBrowser starts Chromium. Screenshots are taken only if SHOTS names a directory for them.
func StartBrowser(t *testing.T) *Browser {
	t.Helper()
	b := &Browser{T: t, Shots: os.Getenv("SHOTS"), window: window{1440, 900, "light"}}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(Tool(t, "chromium")), chromedp.NoSandbox,
		chromedp.DisableGPU, // an emulated GPU is slower than none
		chromedp.WSURLReadTimeout(patience), chromedp.UserDataDir(t.TempDir()))
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b.ctx = ctx
	b.Do() // starts it
	console := chromedp.Console(ctx)
	go func() {
		for m, err := range console {
			if err != nil {
				return
			}
			if m.Source != "network" { // a wrong key is refused: that is expected
				b.mu.Lock()
				b.said = append(b.said, m.String())
				b.mu.Unlock()
			}
		}
	}()
	return b
}

// Do runs actions in the page. The first call starts the browser.
func (b *Browser) Do(steps ...chromedp.Action[chromedp.Void]) {
	b.T.Helper()
	ctx := b.ctx
	if len(steps) > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.Screenshot("failed")
		b.T.Fatalf("%v; the page says:\n%s", err, b.Text("body"))
	}
}

// Eval returns the value of a JavaScript expression in the page. It waits for a promise.
func Eval[T any](b *Browser, expression string) (value T) {
	b.T.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.T.Fatalf("%s: %v", expression, err)
	}
	return value
}

// Text returns the text of an element.
func (b *Browser) Text(selector string) string {
	return Eval[string](b, fmt.Sprintf(`document.querySelector(%q)?.innerText ?? ""`, selector))
}

// Sees waits until an element shows all the texts.
func (b *Browser) Sees(selector string, want ...string) {
	b.T.Helper()
	b.Until(fmt.Sprintf("%s shows %q", selector, want), func() bool {
		got := b.Text(selector)
		return !slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(got, w) })
	})
}

// Counts waits until the selector matches want elements.
func (b *Browser) Counts(selector string, want int) {
	b.T.Helper()
	b.Until(fmt.Sprintf("there are %d of %s", want, selector), func() bool {
		return Eval[int](b, fmt.Sprintf("document.querySelectorAll(%q).length", selector)) == want
	})
}

// Until waits until is reports true; what describes the condition for the failure message.
func (b *Browser) Until(what string, is func() bool) {
	b.T.Helper()
	for deadline := time.Now().Add(patience); !is(); <-time.After(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.Screenshot("failed")
			b.T.Fatalf("not seen: %s; the page says:\n%.3000s", what, b.Text("body"))
		}
	}
}

// Visit opens a view by its address, and waits until it has replaced the previous one.
func (b *Browser) Visit(view string) {
	b.T.Helper()
	Eval[bool](b, fmt.Sprintf(`new Promise((done) => {
		const was = location.href;
		addEventListener("hashchange", () => done(true), { once: true });
		location.hash = %q;
		if (location.href === was) done(true);
	})`, view))
}

// Click clicks on an element.
func (b *Browser) Click(selector string) {
	b.T.Helper()
	b.Do(chromedp.Click(chromedp.CSS(selector)))
}

// Keys types text into an element. Package kb has the keys that are not characters.
func (b *Browser) Keys(selector, text string) {
	b.T.Helper()
	b.Do(chromedp.SendKeys(chromedp.CSS(selector), text))
}

// Fill replaces the text of a field, as if it were selected and typed over.
func (b *Browser) Fill(selector, text string) {
	b.T.Helper()
	b.Do(chromedp.WaitVisible(chromedp.CSS(selector)))
	Eval[bool](b, fmt.Sprintf(`{ const f = document.querySelector(%q); f.focus(); f.select(); document.execCommand("insertText", false, %q) }`, selector, text))
}

// Choose selects the option with a value, and waits for it if necessary.
func (b *Browser) Choose(selector, value string) {
	b.T.Helper()
	b.Until(fmt.Sprintf("%s offers %q", selector, value), func() bool {
		return Eval[bool](b, fmt.Sprintf(`{ const s = document.querySelector(%q), value = %q;
			!!s && (s.value = value, s.value === value) && ["input", "change"].every((e) => s.dispatchEvent(new Event(e, { bubbles: true }))) }`, selector, value))
	})
}

// Value returns the value of a field.
func (b *Browser) Value(selector string) string {
	b.T.Helper()
	return Eval[string](b, fmt.Sprintf(`document.querySelector(%q).value`, selector))
}

// Submit presses the main button of the open dialog.
func (b *Browser) Submit() {
	b.T.Helper()
	b.Click("dialog[open] button[type=submit]:not([aria-disabled])")
}

// Button presses the button with a text.
func (b *Browser) Button(text string) {
	b.T.Helper()
	b.Do(chromedp.Click(fmt.Sprintf(`//button[normalize-space()=%q and not(@hidden)]`, text)))
}

// Size sets the size of the window and its colour scheme, "light" or "dark".
func (b *Browser) Size(width, height int64, colours string) {
	b.T.Helper()
	b.Do(chromedp.EmulateViewport(width, height))
	params := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: colours}}}
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, params); err != nil {
		b.T.Fatal(err)
	}
	b.window = window{width, height, colours}
	// Observers of sizes run before the second frame.
	Eval[bool](b, `new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))`)
}

// Screenshot saves a screenshot in Shots.
func (b *Browser) Screenshot(name string) {
	if b.Shots == "" {
		return
	}
	if png, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot()); err == nil {
		_ = os.WriteFile(filepath.Join(b.Shots, name+".png"), png, 0o644)
	}
}

// CheckNoErrors fails the test if the page has logged errors since the last call.
func (b *Browser) CheckNoErrors() {
	b.T.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, line := range b.said {
		b.T.Errorf("the page complains: %s", line)
	}
	b.said = nil
}

// EnterKey pastes an API key into the login form and submits it.
func (b *Browser) EnterKey(key string) {
	b.T.Helper()
	b.Fill("#key", strings.TrimSpace(key))
	b.Keys("#key", kb.Enter)
}

// LogIn opens the dashboard in Chromium and enters an API key.
func LogIn(t *testing.T, url, key string) *Browser {
	t.Helper()
	b := StartBrowser(t)
	b.Do(chromedp.Navigate(url))
	b.EnterKey(key)
	return b
}

// LogIn opens the dashboard of a broker with a new API key of the scope.
func (b *Browser) LogIn(d *Process, scope string) {
	b.T.Helper()
	b.Do(chromedp.Navigate("http://" + d.Ready["http.default"] + "/"))
	b.EnterKey(d.Admin(b.T, "api-key", "create", "scope="+scope)[0])
	b.Sees("#state", "running")
}
