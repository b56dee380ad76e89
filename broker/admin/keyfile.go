package admin

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf/atomicfile"
)

// keyFile is the file in which earlier versions kept the API keys. An operator may also write one with keys in clear
// text: {"version":1,"keys":[{"key":"TEXT","scope":"mgmt"}]}.
type keyFile struct {
	Version int `json:"version"`
	Keys    []struct {
		Key
		Clear string `json:"key,omitempty"`
	} `json:"keys"`
	Deleted []Key `json:"deleted,omitempty"`
}

// ImportFile adds the API keys of a file, if it exists, and replaces the file by PATH.imported, which has only hashes. A
// key that was imported on any node and then deleted is not added again, unless the file has it in clear text and was
// rewritten. An error means that the file is unreadable, is not JSON, or has a later version.
func (k *Keys) ImportFile(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var data []byte
	if err == nil {
		data, err = os.ReadFile(path)
	}
	if err != nil {
		return fmt.Errorf("admin: read API keys: %w", err)
	}
	var f keyFile
	if err := json.Unmarshal(data, &f); err != nil {
		return fmt.Errorf("admin: API keys in %s: %w", path, err)
	}
	if f.Version != 1 {
		return fmt.Errorf("admin: API keys in %s have version %d, this broker supports version 1", path, f.Version)
	}
	var list []shared.Adoption
	for i := range f.Keys {
		e, version := &f.Keys[i], ""
		if e.Clear != "" {
			e.Hash, e.Changed, e.Clear = hashKey(e.Clear), info.ModTime().UnixMilli(), ""
			version = fmt.Sprint(e.Changed)
		}
		if len(e.Hash) != 2*sha256.Size {
			return fmt.Errorf("admin: API keys in %s: entry %d has neither a key nor a SHA-256 hash", path, i+1)
		}
		e.ID = e.Hash[:12]
		list = append(list, shared.Adoption{Key: e.recordKey(), Value: e.recordValue(), Version: version})
	}
	for _, e := range f.Deleted {
		list = append(list, shared.Adoption{Key: e.recordKey(), Deleted: true})
	}
	if err = k.records.Adopt(list); err == nil {
		data, _ = json.MarshalIndent(f, "", "  ") // it was just decoded
		err = atomicfile.Write(path+".imported", append(data, '\n'), 0o600)
	}
	if err == nil {
		err = atomicfile.Remove(path)
	}
	if err != nil {
		return fmt.Errorf("admin: import the API keys in %s: %w", path, err)
	}
	return nil
}
