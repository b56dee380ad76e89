package shipped

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// File is one shipped file.
type File struct {
	Path string // relative to the repository root
	Text string
}

// Files returns all shipped files for the metrics of a program. It fails if a table
// names an unknown metric.
func Files(metrics *metric.Schema) ([]File, error) {
	c := newCatalogue(metrics.Entries)
	rules, err := c.rules()
	if err != nil {
		return nil, err
	}
	list := []File{
		{"packaging/graphite/storage-schemas.conf", storageSchemas},
		{"packaging/graphite/storage-aggregation.conf", c.storageAggregation()},
		{"packaging/prometheus/lunemq.rules.yml", rules},
		{"packaging/prometheus/promtool-remarks.txt", c.remarks()},
	}
	add := func(folder string, d dashboard, board object) {
		text, _ := json.MarshalIndent(board, "", " ") // it has only maps, lists, texts and numbers
		list = append(list, File{"packaging/" + folder + "/lunemq-" + d.name + ".json", string(text) + "\n"})
	}
	for _, d := range dashboards {
		if err := c.check(d); err != nil {
			return nil, err
		}
		add("graphite/dashboards", d, c.graphiteDashboard(d))
		for _, s := range sources {
			add("grafana/"+s.kind, d, c.grafanaDashboard(d, s))
		}
	}
	return list, nil
}

// Stale returns the paths of those files below the folder that are missing or
// differ.
func Stale(folder string, files []File) (stale []string) {
	for _, f := range files {
		if got, err := os.ReadFile(filepath.Join(folder, f.Path)); err != nil || string(got) != f.Text {
			stale = append(stale, f.Path)
		}
	}
	return stale
}

// Write writes the files below the folder.
func Write(folder string, files []File) error {
	for _, f := range files {
		path := filepath.Join(folder, f.Path)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil {
			err = os.WriteFile(path, []byte(f.Text), 0o644)
		}
		if err != nil {
			return fmt.Errorf("shipped: %w", err)
		}
	}
	return nil
}

// catalogue finds entries by name. Immutable.
type catalogue struct {
	entries []metric.Entry
	byName  map[string]*metric.Entry
}

func newCatalogue(entries []metric.Entry) *catalogue {
	c := &catalogue{entries: slices.Clone(entries), byName: map[string]*metric.Entry{}}
	for i := range c.entries {
		c.byName[c.entries[i].Name] = &c.entries[i]
	}
	return c
}
