package admin

import (
	"context"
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

// importedPrefix begins the keys of the empty records that say which entries of a keyFile were imported.
const importedPrefix = "imported "

// ImportFile adds the API keys of a file, if it exists, and replaces the file by PATH.imported, which has only hashes. A
// key that was imported on any node and then deleted is not added again, unless the file has it in clear text and was
// rewritten. An error means that the file is unreadable, is not JSON, or has a later version, or is one of
// shared.Collection.Update.
func (k *Keys) ImportFile(ctx context.Context, path string) error {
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
	versions := make([]string, len(f.Keys))
	for i := range f.Keys {
		e := &f.Keys[i]
		if e.Clear != "" {
			e.Hash, e.Changed, e.Clear = hashKey(e.Clear), info.ModTime().UnixMilli(), ""
			versions[i] = fmt.Sprint(e.Changed)
		}
		if len(e.Hash) != 2*sha256.Size {
			return fmt.Errorf("admin: API keys in %s: entry %d has neither a key nor a SHA-256 hash", path, i+1)
		}
		e.ID = e.Hash[:12]
	}
	_, err = k.records.Update(ctx, func(tx *shared.Tx) error {
		for i, e := range f.Keys {
			mark := importedPrefix + e.recordKey() + " "
			_, imported := tx.Get(mark + versions[i])
			if _, exists := tx.Get(e.recordKey()); !imported && !exists {
				tx.Put(e.recordKey(), e.recordValue())
			}
			tx.Put(mark+versions[i], "")
		}
		for _, e := range f.Deleted {
			mark := importedPrefix + e.recordKey() + " "
			_, imported := tx.Get(mark)
			if _, deleted := tx.Get(mark + "deleted"); imported && !deleted {
				tx.Delete(e.recordKey())
			}
			tx.Put(mark, "")
			tx.Put(mark+"deleted", "")
		}
		return nil
	})
	if err == nil {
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
