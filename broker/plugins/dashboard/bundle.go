package dashboard

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
)

//go:embed bundle
var bundle embed.FS

// bundledModule returns the result of make dashboard, or an empty module if it was not built. The page then uses its plain editor.
func bundledModule(from fs.FS) *file {
	data, err := fs.ReadFile(from, "bundle/codemirror.js")
	if err != nil {
		data = []byte("export {};\n")
	}
	sum := sha256.Sum256(data)
	return &file{kind: kindOf("codemirror.js"), tag: `"` + hex.EncodeToString(sum[:8]) + `"`, data: data}
}
