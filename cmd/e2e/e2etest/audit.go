//go:build integration

package e2etest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"

	"github.com/chromedp/chromedp"
)

// axeSource returns the script of axe-core in the version of the dashboard's lock file, and installs it if necessary.
var axeSource = sync.OnceValues(func() ([]byte, error) {
	dir := Path("packaging", "dashboard")
	file := dir + "/node_modules/axe-core/axe.min.js"
	if source, err := os.ReadFile(file); err == nil {
		return source, nil
	}
	install := exec.Command("npm", "ci", "--include=dev")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("npm ci: %w\n%s", err, out)
	}
	return os.ReadFile(file)
})

// runAxe evaluates to one text for each rule with serious or critical violations.
const runAxe = `axe.run(document, { preload: false, resultTypes: ["violations"] }).then((result) => result.violations
	.filter((v) => v.impact === "serious" || v.impact === "critical")
	.map((v) => v.id + ": " + v.help + v.nodes.slice(0, 3).map((n) => "\n" + n.html.slice(0, 200) + "\n" + n.failureSummary).join("")))`

// Audit fails the test if axe-core finds a serious or critical accessibility violation in the page as it is now.
func (b *Browser) Audit() {
	b.T.Helper()
	if !Eval[bool](b, `"axe" in globalThis`) {
		source, err := axeSource()
		if err != nil {
			b.T.Fatal(err)
		}
		Eval[bool](b, string(source)+"\n;true")
	}
	ctx, cancel := context.WithTimeout(b.ctx, 2*patience)
	defer cancel()
	violations, err := chromedp.Run(ctx, chromedp.Evaluate[[]string](runAxe, chromedp.EvalAwaitPromise))
	if err != nil {
		b.T.Fatalf("axe-core: %v", err)
	}
	for _, v := range violations {
		b.T.Errorf("axe-core at %s: %s", Eval[string](b, `location.hash + " (" + innerWidth + " pixels)"`), v)
	}
}

// Inspect audits the page, and fails the test if it is wider than a window of 1440 or 390 pixels. If SHOTS is set, it
// audits both widths and colour schemes, and saves screenshots as NAME-WIDTH-COLOURS.png.
// It restores the size of the window.
func (b *Browser) Inspect(name string) {
	b.T.Helper()
	was, all := b.window, b.Shots != ""
	schemes := []string{was.colours}
	if all {
		schemes = []string{"light", "dark"}
	}
	b.Audit()
	for _, width := range []int64{1440, 390} {
		for _, colours := range schemes {
			b.Size(width, 900, colours)
			if wide := Eval[int64](b, "document.documentElement.scrollWidth"); wide > width {
				b.T.Errorf("%s at %d pixels is %d wide", name, width, wide)
			}
			b.Screenshot(fmt.Sprintf("%s-%d-%s", name, width, colours))
			if width != was.width && colours != was.colours { // each layout and each scheme once
				b.Audit()
			}
		}
	}
	b.Size(was.width, was.height, was.colours)
}
