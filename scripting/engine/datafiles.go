package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// dataFile is a file that a script has read through a library, such as a schema. Immutable.
type dataFile struct {
	path string
	source
}

// dataExtensions has the extensions of the schemas and keys that can be deployed.
var dataExtensions = []string{".proto", ".json", ".jwk", ".pem", ".crt", ".pub"}

func isData(name string) bool { return slices.Contains(dataExtensions, filepath.Ext(name)) }

// checkData checks a schema or key before it is deployed. The scripts that read it check the rest. A private key would be
// copied to all nodes and into backups.
func checkData(name, text string) error {
	var jwk struct{ Kty, D string }
	_ = json.Unmarshal([]byte(text), &jwk)
	if jwk.Kty != "" && jwk.D != "" || strings.Contains(text, "PRIVATE KEY-----") {
		return fmt.Errorf("%s contains a private key; scripts need only the public key", name)
	}
	if ext := filepath.Ext(name); ext == ".json" || ext == ".jwk" {
		if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
			return fmt.Errorf("%s is not valid JSON: %w", name, err)
		}
	}
	return nil
}

// libraryFiles returns the files for the libraries of all states of the program.
func (p *luaProgram) libraryFiles(cfg *Config) *lualib.Files {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.library == nil {
		p.data = map[string]dataFile{}
		p.library = &lualib.Files{Read: func(name string) (string, error) { return p.readData(cfg, name) }}
	}
	return p.library
}

// readData reads a file of script_dir, or else of bundled_dir. Like a module it is read once, and watched.
func (p *luaProgram) readData(cfg *Config, name string) (string, error) {
	rel := filepath.Clean(filepath.FromSlash(name))
	if !filepath.IsLocal(rel) {
		return "", fmt.Errorf("%.80q is not a path below script.script_dir", name)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f, ok := p.data[rel]; ok {
		return f.text, nil
	}
	for _, dir := range []string{cfg.Dir, cfg.BundledDir} {
		path := filepath.Join(dir, rel)
		f, err := readModule(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			p.data[rel] = dataFile{path, f}
		}
		return f.text, err
	}
	return "", fmt.Errorf("%.80s: %w in %s", name, fs.ErrNotExist, cfg.Dir)
}
