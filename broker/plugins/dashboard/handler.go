package dashboard

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"sync"
)

//go:embed assets
var files embed.FS

// policy permits files of this listener only, and no inline or evaluated scripts.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// file is an asset with its HTTP headers. Immutable.
type file struct {
	kind, tag string // media type, entity tag
	data      []byte
}

// servedFiles returns the files by path. It copies them to the heap, which a broker without visitors is spared.
var servedFiles = sync.OnceValue(func() map[string]*file {
	served := map[string]*file{}
	entries, _ := fs.ReadDir(files, "assets") // reading embedded files cannot fail
	for _, e := range entries {
		data, _ := files.ReadFile("assets/" + e.Name())
		sum := sha256.Sum256(data)
		served["/page/"+e.Name()] = &file{kind: kindOf(e.Name()), tag: `"` + hex.EncodeToString(sum[:8]) + `"`, data: data}
	}
	served["/page/codemirror.js"] = bundledModule(bundle)
	served["/"] = served["/page/index.html"]
	served["/status"] = served["/"]
	delete(served, "/page/index.html")
	return served
})

// Handler serves the page at / and /status, and its files below /page/. They need no API key, so they
// are the same on all machines. Safe for concurrent use.
func Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := servedFiles()[r.URL.Path]
		switch {
		case f == nil:
			http.NotFound(w, r)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		default:
			f.serve(w, r)
		}
	})
}

// kindOf returns the media type of a file. Package mime is not used, because it would keep half a
// megabyte of system tables in memory.
func kindOf(name string) string {
	switch path.Ext(name) {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".html":
		return "text/html; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	}
	panic("dashboard: no media type for " + name)
}

func (f *file) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Cache-Control", "no-cache") // the browser must ask again; the ETag makes that cheap
	h.Set("ETag", f.tag)
	if r.Header.Get("If-None-Match") == f.tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	h.Set("Content-Type", f.kind)
	h.Set("Content-Length", strconv.Itoa(len(f.data)))
	if r.Method == http.MethodGet {
		_, _ = w.Write(f.data) // an error means that the client has disconnected
	}
}
