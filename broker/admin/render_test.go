package admin

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"
)

var testTable = Table{
	Columns: []string{"client_id", "is_online", "port", "since"},
	Rows: [][]any{
		{"größe", true, 1883, time.Unix(0, 0)},
		{"a\x1b[31m\n", false, nil, time.Time{}},
		{"short"},
	},
	Note: "2 rows skipped",
}

func TestWriteText(t *testing.T) {
	f := func(r Result, on Screen, want string) {
		t.Helper()
		var b bytes.Buffer
		if err := WriteText(&b, r, on); err != nil || b.String() != want {
			t.Errorf("got %v\n%q\nwant\n%q", err, b.String(), want)
		}
	}
	f(testTable, Screen{}, `+---------------+-----------+------+---------------------+
| client_id     | is_online | port | since               |
+---------------+-----------+------+---------------------+
| größe         | true      | 1883 | 1970-01-01T00:00:00 |
| a\x1b[31m\x0a | false     |      |                     |
| short         |           |      |                     |
+---------------+-----------+------+---------------------+
2 rows skipped
`)
	f(Table{Columns: []string{"a", "b", "c"}, Rows: [][]any{{1, Lines{"x\n", "yy"}, Lines{}}, {2, nil, "z"}}}, Screen{}, `+---+-------+---+
| a | b     | c |
+---+-------+---+
| 1 | x\x0a |   |
|   | yy    |   |
| 2 |       | z |
+---+-------+---+
`)
	f(Table{Columns: []string{"a"}}, Screen{Bold: true}, "+---+\n| \x1b[1ma\x1b[0m |\n+---+\n")
	f(Text("one\ntwo\xff\n"), Screen{}, "one\ntwo\\xff\n")
	f(Text(""), Screen{}, "")
	f(Alert{"x", "y"}, Screen{}, "x\ny\n")
}

// TestWriteText_Width: a table that is too wide gets cells with several lines, or becomes a list. Lines for a
// shell stay whole.
func TestWriteText_Width(t *testing.T) {
	f := func(r Table, width int, want string) {
		t.Helper()
		var b bytes.Buffer
		if err := WriteText(&b, r, Screen{Width: width}); err != nil || b.String() != want {
			t.Errorf("got %v\n%s\nwant\n%s", err, b.String(), want)
		}
	}
	long := "the client's queue is full: max_offline_messages = 1000"
	rows := Table{Columns: []string{"client_id", "reason"}, Rows: [][]any{{"a", long}, {"größe", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"}}}
	f(rows, 48, `+-----------+----------------------------------+
| client_id | reason                           |
+-----------+----------------------------------+
| a         | the client's queue is full:      |
|           | max_offline_messages = 1000      |
| größe     | aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa |
|           | aaaaa                            |
+-----------+----------------------------------+
`)
	f(rows, 31, `client_id  a
reason     the client's queue
           is full:
           max_offline_messages
           = 1000

client_id  größe
reason     aaaaaaaaaaaaaaaaaaaa
           aaaaaaaaaaaaaaaaa
`)
	f(Table{Columns: []string{"n", "text"}, Rows: [][]any{{12, strings.TrimSpace(strings.Repeat("four ", 25))}}}, 38, `n     12
text  four four four four four four
      four four four four four four
      four four four four four four
      four four four four four four
      four
`) // it would have five lines in a table, too, beside an empty column
	f(Table{Columns: []string{"payload"}, Rows: [][]any{{strings.Repeat("0123456789", 100)}}}, 20, `payload  01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         01234567890123456789
         ... (1000
         characters)
`)
	f(Table{Columns: []string{"a", "b", "command"}, Rows: [][]any{{1, nil, "lunemq-admin explain last client-id='a b'"}}, Note: "n"}, 40, `a        1
command  lunemq-admin explain last client-id='a b'
n
`)
}

func TestWriteJSON(t *testing.T) {
	f := func(r Result, want string) {
		t.Helper()
		var b bytes.Buffer
		if err := WriteJSON(&b, r); err != nil || b.String() != want+"\n" || !json.Valid(b.Bytes()) {
			t.Errorf("got %v\n%s\nwant\n%s", err, b.String(), want)
		}
	}
	f(testTable, `{"type":"table","table":[{"client_id":"größe","is_online":true,"port":1883,"since":"1970-01-01T00:00:00"},`+
		`{"client_id":"a\u001b[31m\n","is_online":false,"port":null,"since":""},`+
		`{"client_id":"short","is_online":null,"port":null,"since":null}],"note":"2 rows skipped"}`)
	f(Table{Columns: []string{"a"}}, `{"type":"table","table":[]}`)
	f(Table{Columns: []string{"a"}, Rows: [][]any{{math.NaN()}}}, `{"type":"table","table":[{"a":"NaN"}]}`)
	f(Table{Columns: []string{"a", "b"}, Rows: [][]any{{Lines{"x", "y"}, Lines{}}}}, `{"type":"table","table":[{"a":"x\ny\n","b":""}]}`)
	f(Text("<Done>\n"), `{"type":"text","text":"<Done>"}`)
	f(Alert(nil), `{"type":"alert","alert":[]}`)
	f(Alert{"x"}, `{"type":"alert","alert":["x"]}`)
}

func TestWriteCSV(t *testing.T) {
	var b bytes.Buffer
	table := Table{Columns: []string{"a", "b, c"}, Rows: [][]any{{"x\"y", nil}, {"=1+1", -5}, {time.Unix(0, 0), true}, {"a\x1b[2Jb", "\x1b]0;t\a"}}, Note: "left out"}
	if err := WriteCSV(&b, table); err != nil {
		t.Fatal(err)
	}
	if want := "a,\"b, c\"\n\"x\"\"y\",\n'=1+1,-5\n1970-01-01T00:00:00,true\na\\x1b[2Jb,\\x1b]0;t\\x07\n"; b.String() != want {
		t.Errorf("got %q, want %q", b.String(), want)
	}
}

// TestWriteText_LargeCells: one large value neither fills a pipe nor widens the other rows.
func TestWriteText_LargeCells(t *testing.T) {
	table := Table{Columns: []string{"topic", "payload"}, Rows: [][]any{{"large", strings.Repeat("x", 1<<20)}, {"small", "y"}}}
	var b strings.Builder
	if err := WriteText(&b, table, Screen{}); err != nil || b.Len() > maxCell+200 || !strings.Contains(b.String(), "(1048576 characters) |\n| small | y |\n") {
		t.Errorf("got %d bytes, %v", b.Len(), err)
	}
}
