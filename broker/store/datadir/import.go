package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// Import creates a store in the data directory data, has fill write to it, verifies it, and then puts it in place. If one of
// these steps fails, the previous store stays.
//
// A previous store with sessions or retained messages is an error unless replace is set. Import never deletes a
// store: kept is the new path of the previous one, or "" if there was none. It refuses a directory that is in use, or that
// belongs to a member of a cluster.
func Import(ctx context.Context, data string, replace bool, fill func(*pebblestore.Store) error) (kept string, err error) {
	if err := os.MkdirAll(data, 0o750); err != nil {
		return "", err
	}
	unlock, _, err := Lock(data)
	if err != nil {
		return "", fmt.Errorf("%w; the import needs a stopped broker", err)
	}
	defer unlock()
	for _, name := range []string{Cluster, Replicas} {
		if _, err := os.Stat(filepath.Join(data, name)); err == nil {
			return "", fmt.Errorf("%s belongs to a node of a cluster, whose store must agree with the other nodes: "+
				"import into the empty data_dir of a new node, before its first start", data)
		}
	}
	final, fresh := filepath.Join(data, Store), filepath.Join(data, "importing")
	if _, err := os.Stat(final); err == nil {
		kept = final + AsideSuffix()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if kept != "" && !replace {
		if used, err := hasClientData(final); err != nil {
			return "", fmt.Errorf("%w; use --replace to set this store aside", err)
		} else if used {
			return "", fmt.Errorf("%s already has sessions, spools or retained messages, and an import does not merge: "+
				"use --replace to replace it and keep the old one next to it", final)
		}
	}
	if err := os.RemoveAll(fresh); err != nil { // left by an import that was killed
		return "", err
	}
	if err := create(ctx, fresh, fill); err != nil {
		return "", errors.Join(err, os.RemoveAll(fresh))
	}
	if kept != "" {
		for n := 2; exists(kept); n++ { // the suffix has whole seconds
			kept = fmt.Sprintf("%s%s-%d", final, AsideSuffix(), n)
		}
		if err := os.Rename(final, kept); err != nil {
			return "", errors.Join(err, os.RemoveAll(fresh))
		}
	}
	if err := os.Rename(fresh, final); err != nil {
		return kept, err
	}
	return kept, syncDir(data)
}

// Imported reports whether Import has created a store.
func Imported(st store.Reader) (imported bool, err error) {
	err = st.Records(store.ImportedRecord, func(name string, _ []byte) bool {
		imported = name == store.ImportedRecord
		return !imported
	})
	return imported, err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// importOptions make a full disk an error. A broker would wait for space instead.
var importOptions = pebblestore.Options{Sync: true, CacheBytes: 8 << 20, SpaceTimeout: time.Nanosecond}

func create(ctx context.Context, dir string, fill func(*pebblestore.Store) error) error {
	st, err := pebblestore.Open(dir, importOptions)
	if err != nil {
		return err
	}
	if err = fill(st); err == nil {
		b, done := store.Batch{Sync: true}, make(chan error, 1)
		b.PinRecord(store.ImportedRecord, nil)
		st.Commit(&b, func(err error) { done <- err })
		err = <-done
	}
	if err == nil {
		_, err = st.Verify(ctx)
	}
	return errors.Join(err, st.Close())
}

// hasClientData reports whether a store has more than the records that every broker writes.
func hasClientData(dir string) (used bool, err error) {
	st, err := pebblestore.Open(dir, importOptions)
	if err != nil {
		return false, err
	}
	err = errors.Join(st.Sessions(func(s *store.Session) bool {
		used = used || !store.IsHandoffQueue(s.Key)
		return !used
	}), st.Retained(func(*mqtt.Message) bool {
		used = true
		return false
	}))
	return used, errors.Join(err, st.Close())
}
