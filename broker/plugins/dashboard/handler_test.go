package dashboard

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
)

func get(method, target string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, r)
	return w
}

func TestHandler(t *testing.T) {
	for _, x := range []struct {
		method, target string
		status         int
		kind           string
	}{
		{"GET", "/", 200, "text/html; charset=utf-8"}, {"GET", "/status", 200, "text/html; charset=utf-8"},
		{"GET", "/page/app.js", 200, "text/javascript; charset=utf-8"}, {"GET", "/page/base.css", 200, "text/css; charset=utf-8"},
		{"HEAD", "/page/icon.svg", 200, "image/svg+xml"}, {"POST", "/", 405, ""},
		{"GET", "/page/", 404, ""}, {"GET", "/page/../handler.go", 404, ""}, {"GET", "/else", 404, ""},
	} {
		w := get(x.method, x.target)
		if w.Code != x.status || x.kind != "" && w.Header().Get("Content-Type") != x.kind || x.method == "HEAD" && w.Body.Len() > 0 {
			t.Errorf("%s %s: got %d %v", x.method, x.target, w.Code, w.Header())
		}
		if csp := w.Header().Get("Content-Security-Policy"); x.status == 200 && (!strings.HasPrefix(csp, "default-src 'none'") || strings.Contains(csp, "unsafe")) {
			t.Errorf("%s: policy %q", x.target, csp)
		}
	}
	if w := get("GET", "/", "If-None-Match", get("GET", "/").Header().Get("ETag")); w.Code != http.StatusNotModified || w.Body.Len() > 0 {
		t.Errorf("asked again: %d", w.Code)
	}
}

// budget limits the size of all files together, in bytes.
const budget = 500_000

var (
	outside = regexp.MustCompile(`(?i)(https?:)?//[a-z0-9-]+\.[a-z]`)
	markup  = regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\(|new Function|DOMParser|srcdoc`)
	inline  = regexp.MustCompile(`(?i)\s(style|on[a-z]+)=|<style|<script[^>]*>[^<]`)
	imports = regexp.MustCompile(`from "\./([^"]+)"`)
)

// check returns the errors in the files of the page, by file name.
func check(all map[string]string) (bad []string) {
	size := 0
	for _, name := range slices.Sorted(maps.Keys(all)) {
		text := all[name]
		size += len(text)
		find := func(what string, like *regexp.Regexp, but string) {
			for _, hit := range like.FindAllString(strings.ReplaceAll(text, but, ""), -1) {
				bad = append(bad, fmt.Sprintf("%s: %s: %s", name, what, hit))
			}
		}
		find("from elsewhere", outside, "http://www.w3.org/2000/svg")
		switch path.Ext(name) {
		case ".js":
			find("text as markup or code", markup, "\x00")
			for _, m := range imports.FindAllStringSubmatch(text, -1) {
				if _, there := all[m[1]]; !there {
					bad = append(bad, name+": imports "+m[1]+", which is not there")
				}
			}
			if n := strings.Count(text, "\n"); n > 250 {
				bad = append(bad, fmt.Sprintf("%s has %d lines: find the second concept", name, n))
			}
		case ".html":
			find("the policy forbids it", inline, "\x00")
		}
	}
	if size > budget {
		bad = append(bad, fmt.Sprintf("%d bytes in all, the budget is %d", size, budget))
	}
	return bad
}

func TestFiles(t *testing.T) {
	all := map[string]string{}
	entries, err := fs.ReadDir(files, "assets")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		text, err := files.ReadFile("assets/" + e.Name())
		if err != nil {
			t.Fatal(err)
		}
		all[e.Name()] = string(text)
	}
	for _, b := range check(all) {
		t.Error(b)
	}
	for name, fault := range map[string]string{
		"a.js": `fetch("https://cdn.example.org/x.js")`, "b.css": `@import url(//fonts.example.org/x.css)`, "c.js": `node.innerHTML = name`,
		"d.js": `import { x } from "./gone.js"`, "e.html": `<p onclick="x()">`, "f.html": `<script>x()</script>`, "g.css": strings.Repeat(" ", budget+1), "h.js": strings.Repeat("\n", 251),
	} {
		if len(check(map[string]string{name: fault})) != 1 {
			t.Errorf("%s: the planted fault was not found: %q", name, check(map[string]string{name: fault}))
		}
	}
}

// TestRunbook_Markdown: runbooks use only what assets/runbook.js renders: paragraphs, code, bold text and links.
func TestRunbook_Markdown(t *testing.T) {
	page, err := os.ReadFile("../../../docs/runbooks.md")
	if err != nil {
		t.Fatal(err)
	}
	code, unsupported := regexp.MustCompile("(?s)```.*?```"), regexp.MustCompile(`(?m)^ *([-*>|]|#+|\d+\.) .*`)
	for _, heading := range regexp.MustCompile(`(?m)^## (.*)`).FindAllStringSubmatch(string(page), -1) {
		res, err := runbook(t.Context(), &admin.Call{Words: heading[1:]})
		text, _ := res.(admin.Text)
		if line := unsupported.FindString(code.ReplaceAllString(string(text), "")); err != nil || line != "" || !strings.HasPrefix(string(text), "**Meaning**") {
			t.Errorf("%s: %v %q", heading[1], err, line)
		}
	}
	if _, err := runbook(t.Context(), &admin.Call{Words: []string{"disk"}}); err == nil {
		t.Error("there is a runbook for a part of a name")
	}
}
