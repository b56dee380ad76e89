package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cmd/lunemq-bench/load"
)

// table measures all rows and prints the table.
func (c *comparison) table(ctx context.Context, w io.Writer) error {
	began := time.Now()
	fsync, err := medianFsync(c.folder)
	if err != nil {
		return err
	}
	lines := []string{c.heading()}
	for _, r := range rows() {
		if !c.only.MatchString(r.name) {
			continue
		}
		fmt.Fprintf(c.progress, "%4.0fs  %s\n", time.Since(began).Seconds(), r.name)
		res, err := c.row(ctx, r)
		if err != nil {
			return err
		}
		for i := range r.measures {
			lines = append(lines, c.line(r, i, res))
		}
	}
	fmt.Fprintf(w, "%d processors, %s, %s, %d runs of %v each in turns, medians. Median fsync of 4 kB: %v. Ratios are %s's.\n\n",
		runtime.NumCPU(), runtime.GOARCH, began.Format(time.DateOnly), c.runs, c.duration, fsync, c.peers[0].column)
	fmt.Fprintf(w, "%s\n\n", strings.Join(lines, "\n"))
	for _, f := range c.faults {
		fmt.Fprintf(w, "- %s\n", f)
	}
	fmt.Fprintf(w, "\nTook %.0f s.\n", time.Since(began).Seconds())
	return nil
}

func (c *comparison) heading() string {
	head, rule := "| scenario | measure |", "|---|---|"
	for i, p := range c.peers {
		head, rule = head+" "+p.column+" |", rule+"--:|"
		if i > 0 {
			head, rule = head+" ratio |", rule+"--:|"
		}
	}
	return head + " target |\n" + rule + "---|"
}

// line returns the table's line for the i-th measure of a row. Only the first line has the row's
// name.
func (c *comparison) line(r row, i int, res results) string {
	m, cells := r.measures[i], []string{r.name}
	if i > 0 {
		cells[0] = ""
	}
	cells = append(cells, m.label)
	first, _ := median(res[c.peers[0].name], m.result)
	for i, p := range c.peers {
		value, ratio := "-", "-"
		if v, ok := median(res[p.name], m.result); ok {
			value = load.Digits(v)
			if v > 0 && first > 0 {
				ratio = fmt.Sprintf("%.2f", first/v)
			}
		}
		cells = append(cells, value)
		if i > 0 {
			cells = append(cells, ratio)
		}
	}
	return "| " + strings.Join(append(cells, m.target), " | ") + " |"
}

// medianFsync returns the median time of an fsync on the disk that the brokers store their data on.
func medianFsync(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "fsync"))
	if err != nil {
		return 0, fmt.Errorf("bench: %w", err)
	}
	defer f.Close()
	all := make([]time.Duration, 51)
	for i := range all {
		if _, err := f.Write(make([]byte, 4096)); err != nil {
			return 0, fmt.Errorf("bench: %w", err)
		}
		began := time.Now()
		if err := f.Sync(); err != nil {
			return 0, fmt.Errorf("bench: %w", err)
		}
		all[i] = time.Since(began)
	}
	slices.Sort(all)
	return all[len(all)/2].Round(time.Microsecond), nil
}

// median returns the median of one result over several runs.
func median(runs []load.Report, name string) (float64, bool) {
	var all []float64
	for _, r := range runs {
		if v, ok := r[name]; ok {
			all = append(all, v)
		}
	}
	if len(all) == 0 {
		return 0, false
	}
	slices.Sort(all)
	n := len(all)
	return (all[(n-1)/2] + all[n/2]) / 2, true
}
