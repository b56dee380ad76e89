package filestamp

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestStamp(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	write := func(path, text string, second int64) error {
		return errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, time.Time{}, time.Unix(second, 0)))
	}
	before := Of(path)
	changed := func(what string, err error) {
		now := Of(path)
		if err != nil || now.Equal(before) || !now.Equal(Of(path)) {
			t.Errorf("%s is not noticed exactly once (%v)", what, err)
		}
		before = now
	}
	changed("a new file", write(path, "a", 1))
	changed("another size", write(path, "ab", 1))
	changed("another time", write(path, "ab", 2))
	changed("a replacement", errors.Join(write(path+".new", "cd", 2), os.Rename(path+".new", path)))
	changed("a deletion", os.Remove(path))
}
