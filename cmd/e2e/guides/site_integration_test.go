//go:build integration

package guides

import (
	"fmt"
	"html"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_Site builds the site as make docs does, and uses it from its files, without a web server.
func TestAcceptance_Site(t *testing.T) {
	t.Parallel()
	e2etest.Tool(t, "mkdocs")
	site := t.TempDir()
	if out, err := exec.Command("make", "-C", e2etest.Path(), "docs", "SITE="+site).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	checkHTML(t, os.DirFS(site))

	b := e2etest.StartBrowser(t)
	b.Size(1400, 900, "light")
	b.Do(chromedp.Navigate("file://" + site + "/index.html"))
	b.Screenshot("site")
	b.Click(".md-search__input")
	for range 8 { // the browser builds the index first, which takes long on a busy machine
		if poll(*patience, func() bool { return b.Text(".md-search-result__meta") == "Type to start searching" }) {
			break
		}
	}
	for _, c := range [][2]string{
		{"ACL", "guides/authentication.html"},
		{"replica", "guides/cluster.html"},
		{"backup", "guides/backup.html"},
		{"failover", "guides/cluster.html"},
		{"TLS", "guides/tls.html"},
		{"max_offline_messages", "reference/settings.html"},
	} {
		e2etest.Eval[string](b, `document.querySelector(".md-search__input").value = ""`)
		b.Keys(".md-search__input", c[0])
		b.Until(fmt.Sprintf("a search for %s lists %s first", c[0], c[1]), func() bool {
			first := e2etest.Eval[string](b, `document.querySelector(".md-search-result__link")?.href ?? ""`)
			return strings.HasPrefix(first, "file://"+site+"/"+c[1]+"?h="+strings.ToLower(c[0]))
		})
	}
	b.Screenshot("search")
	b.CheckNoErrors()
}

var (
	fragmentLink = regexp.MustCompile(`href="([^":#]*)#([^"]+)"`)
	remoteFile   = regexp.MustCompile(`<(script|link|img)[^>]*(src|href)="(https?:)?//[^>]*`)
	codeElement  = regexp.MustCompile(`(?s)<code.*?</code>`)
	// unrendered matches a fence, a table row or a list item that MkDocs took for text, although a code host renders it.
	unrendered = regexp.MustCompile("(?m)^.*```.*|^ *(\\| |- |1\\. ).*")
)

// checkHTML checks that the pages need no network, that their Markdown was rendered, and that their anchors exist.
func checkHTML(t *testing.T, site fs.FS) {
	t.Helper()
	pages := map[string]string{}
	err := fs.WalkDir(site, ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && path.Ext(name) == ".html" && name != "404.html" {
			var text []byte
			text, err = fs.ReadFile(site, name)
			pages[name] = string(text)
		}
		return err
	})
	if err != nil || len(pages) < 40 {
		t.Fatalf("%d pages: %v", len(pages), err)
	}
	for name, text := range pages {
		for _, tag := range remoteFile.FindAllString(text, -1) {
			t.Errorf("%s needs a network: %s", name, tag)
		}
		_, article, _ := strings.Cut(text, "<article")
		article, _, _ = strings.Cut(article, "</article>")
		for _, line := range unrendered.FindAllString(codeElement.ReplaceAllString(article, "code"), -1) {
			t.Errorf("%s has Markdown that was not rendered: %s", name, line)
		}
		for _, m := range fragmentLink.FindAllStringSubmatch(article, -1) {
			target := name
			if m[1] != "" {
				target = path.Join(path.Dir(name), m[1])
			}
			if !strings.Contains(pages[target], `id="`+html.UnescapeString(m[2])+`"`) {
				t.Errorf("%s: %s has no anchor %s", name, target, m[2])
			}
		}
	}
}
