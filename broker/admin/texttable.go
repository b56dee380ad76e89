package admin

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
)

// grid is a table as text. Only wrap changes it.
type grid struct {
	columns []string
	rows    [][][]string // lines of each cell
	widths  []int
}

// maxWhole is the length up to which words are not broken.
const maxWhole = 20

// Clients decide how long many cells are, so these limit the size of a table that is not for a screen. They are in characters.
const (
	maxCell   = 16 << 10 // longer ones are shortened
	maxPadded = 1 << 10  // with a wider column, cells are not aligned
)

// commandColumn is the name of columns with shell commands, which must not be wrapped.
const commandColumn = "command"

// write writes the table:
//
//	+------+---------+
//	| Node | Running |
//	+------+---------+
//	| a    | true    |
//	+------+---------+
//
// A table that is too wide for the screen gets cells with several lines. If there are too many columns
// for that, it becomes a list, with a line for each value that is not empty.
func (t Table) write(b *bytes.Buffer, on Screen) {
	g := grid{columns: t.Columns, widths: make([]int, len(t.Columns))}
	for _, row := range t.Rows {
		cells := make([][]string, len(t.Columns))
		for i := range min(len(row), len(t.Columns)) {
			cells[i] = texts(row[i])
			if t.Columns[i] != commandColumn {
				shorten(cells[i], cmp.Or(10*on.Width, maxCell))
			}
		}
		g.rows = append(g.rows, cells)
	}
	g.measure()
	switch {
	case len(t.Columns) == 0:
	case on.Width == 0 && slices.Max(g.widths) > maxPadded:
		g.unpadded(b)
	case on.Width == 0 || g.wrap(on.Width):
		g.write(b, on.Bold)
	default:
		g.list(b, on)
	}
	writeLines(b, t.Note)
}

func (g *grid) measure() {
	for i, c := range g.columns {
		g.widths[i] = text.StringWidthWithoutEscSequences(c)
		for _, row := range g.rows {
			for _, line := range row[i] {
				g.widths[i] = max(g.widths[i], text.StringWidthWithoutEscSequences(line))
			}
		}
	}
}

// maxLines is the maximum height of a row. Taller rows are hard to read.
const maxLines = 4

// wrap makes the widest columns narrower until the table fits. It reports false, and changes nothing,
// if words would have to be broken that are not longer than maxWhole, or if a cell that is wrapped would
// have more than maxLines lines.
func (g *grid) wrap(width int) bool {
	free, limit := width-3*len(g.widths)-1, slices.Max(g.widths)
	least := g.longestWords()
	fits := func() bool {
		sum := 0
		for i, n := range g.widths {
			sum += min(n, max(least[i], limit))
		}
		return sum <= free
	}
	for ; !fits(); limit-- {
		if limit == 0 {
			return false
		}
	}
	wrapped := make([][][]string, len(g.rows))
	for n, row := range g.rows {
		for i := range row {
			var lines []string
			for _, line := range row[i] {
				lines = append(lines, wrapLine(line, max(least[i], limit))...)
			}
			if len(lines) > maxLines && len(lines) > len(row[i]) {
				return false
			}
			wrapped[n] = append(wrapped[n], lines)
		}
	}
	g.rows = wrapped
	g.measure()
	return true
}

// longestWords returns the length of the longest word of each column, at most maxWhole. A shell command
// counts as one word.
func (g *grid) longestWords() []int {
	least := make([]int, len(g.columns))
	for i, c := range g.columns {
		if c == commandColumn {
			least[i] = g.widths[i]
			continue
		}
		least[i] = text.StringWidthWithoutEscSequences(c)
		for _, row := range g.rows {
			for _, line := range row[i] {
				for word := range strings.FieldsSeq(line) {
					least[i] = max(least[i], min(maxWhole, text.StringWidthWithoutEscSequences(word)))
				}
			}
		}
	}
	return least
}

// wrapLine breaks a line between words, and words that are too long anywhere. width is in terminal
// cells. Unlike text.WrapSoft it keeps runs of spaces, which may be part of a value.
func wrapLine(line string, width int) (lines []string) {
	for {
		end := overflow(line, width)
		if end == len(line) {
			return append(lines, line)
		}
		if space := strings.LastIndexByte(line[:end+1], ' '); space > 0 {
			end = space
		}
		lines = append(lines, strings.TrimRight(line[:end], " "))
		line = strings.TrimLeft(line[end:], " ")
	}
}

// overflow returns the offset of the first character that does not fit into width cells, or
// len(line). The first character always fits.
func overflow(line string, width int) int {
	for i, r := range line {
		width -= text.RuneWidth(r)
		if width < 0 && i > 0 {
			return i
		}
	}
	return len(line)
}

func (g *grid) write(b *bytes.Buffer, bold bool) {
	w := table.NewWriter()
	w.Style().Format.Header = text.FormatDefault // not upper case
	on, off := styles(bold)
	header := make(table.Row, len(g.columns))
	for i, name := range g.columns {
		header[i] = on + name + off
	}
	w.AppendHeader(header)
	for _, row := range g.rows {
		cells := make(table.Row, len(row))
		for i, lines := range row {
			cells[i] = strings.Join(lines, "\n")
		}
		w.AppendRow(cells)
	}
	rendered := w.Render() + "\n"
	if len(g.rows) == 0 { // go-pretty draws the bottom border below the header's own
		rendered = strings.Join(strings.SplitAfter(rendered, "\n")[:3], "")
	}
	b.WriteString(rendered)
}

// unpadded writes the rows with the separators and borders of write, but without alignment.
func (g *grid) unpadded(b *bytes.Buffer) {
	header := strings.Join(g.columns, " | ")
	border := "+-" + strings.Repeat("-", len(header)) + "-+\n"
	fmt.Fprintf(b, "%s| %s |\n%[1]s", border, header)
	defer b.WriteString(border)
	for _, row := range g.rows {
		for _, lines := range row {
			fmt.Fprintf(b, "| %s ", strings.Join(lines, ", "))
		}
		b.WriteString("|\n")
	}
}

func styles(bold bool) (on, off string) {
	if !bold {
		return "", ""
	}
	return "\x1b[1m", "\x1b[0m"
}

// list writes a block of lines for each row, each with the name of a column and its value.
func (g *grid) list(b *bytes.Buffer, screen Screen) {
	names := 0
	for _, c := range g.columns {
		names = max(names, text.StringWidthWithoutEscSequences(c))
	}
	on, off := styles(screen.Bold)
	for i, row := range g.rows {
		if i > 0 {
			b.WriteByte('\n')
		}
		for j, cell := range row {
			name := g.columns[j]
			for _, line := range cell {
				parts := []string{line}
				if g.columns[j] != commandColumn {
					parts = wrapLine(line, max(maxWhole, screen.Width-names-2))
				}
				for _, part := range parts {
					if part == "" {
						continue
					}
					b.WriteString(on + name + off + strings.Repeat(" ", names-text.StringWidthWithoutEscSequences(name)+2) + part + "\n")
					name = ""
				}
			}
		}
	}
}

// shorten cuts lines that are longer than limit, such as large payloads. Other formats have them
// whole.
func shorten(lines []string, limit int) {
	for i, line := range lines {
		if n := utf8.RuneCountInString(line); n > limit {
			lines[i] = fmt.Sprintf("%.*s... (%d characters)", limit, line, n)
		}
	}
}

// texts returns the lines of a cell in a text table.
func texts(v any) []string {
	lines, several := v.(Lines)
	if !several {
		return []string{printable(cell(v))}
	}
	out := make([]string, len(lines))
	for i, s := range lines {
		out[i] = printable(s)
	}
	return out
}
