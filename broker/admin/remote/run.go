package remote

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/lunemq/lunemq/broker/admin/progress"
)

// Exit statuses.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// program returns the name that the program was called by. vmq-admin is a link to it, for scripts
// written for VerneMQ.
func program() string {
	if filepath.Base(os.Args[0]) == "vmq-admin" {
		return "vmq-admin"
	}
	return "lunemq-admin"
}

// options are the options of the client itself, not of the command.
type options struct {
	socket, url, key string
	accept           string // format of the answer
}

// Run executes the program and returns the exit status. Results go to stdout,
// errors and progress to stderr. version is printed by --version.
func Run(version string, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	o, words, err := parseOptions(args, stdin)
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n"+usage, program(), err, program())
		return exitUsage
	}
	if len(words) == 1 && words[0] == "--version" {
		fmt.Fprintln(stdout, program(), version)
		return exitOK
	}
	if words, err = withPassword(words, stdin, stderr); err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", program(), err)
		return exitUsage
	}
	o.accept = format(stdout)
	if len(words) == 0 {
		help(o, nil, stderr, stderr)
		return exitUsage
	}
	if topic, ok := helpTopic(words); ok {
		return help(o, topic, stdout, stderr)
	}
	if every, rest, err := cutWatch(words); err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", program(), err)
		return exitUsage
	} else if every > 0 {
		tick := time.NewTicker(every)
		defer tick.Stop()
		return watch(func(out io.Writer) int { return call(o, rest, out, stderr) }, tick.C, stdout, o.accept != plain)
	}
	return call(o, words, stdout, stderr)
}

// call runs one command and prints its result.
func call(o options, words []string, stdout, stderr io.Writer) int {
	words, err := attach(withDefaultFile(words, time.Now()))
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", program(), err)
		return exitFailed
	}
	line := progress.Start(stderr, program())
	var report func(string)
	if line != nil {
		report = line.Set
	}
	resp, err := sendUntilStarted(words, line.Set, func(w []string) (*http.Response, error) {
		return send(context.Background(), o, w, report)
	})
	line.Stop()
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", program(), err)
		return exitFailed
	}
	defer resp.Body.Close()
	status, out := exitStatus(resp), stdout
	if status != exitOK && resp.Header.Get(resultHeader) != failedTable {
		out = stderr
	}
	out, done, err := destination(resp, words, out, stderr)
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", program(), err)
		return exitFailed
	}
	_, err = io.Copy(out, resp.Body)
	err = errors.Join(err, done())
	if err != nil {
		fmt.Fprintf(stderr, "%s: the connection closed before the response was complete: %v\n", program(), err)
		return exitFailed
	}
	for _, note := range slices.Concat(resp.Header.Values(noteHeader), resp.Trailer.Values(noteHeader)) {
		fmt.Fprintf(stderr, "%s: %s\n", program(), note)
	}
	if resp.Trailer.Get(incompleteTrailer) != "" {
		return exitFailed
	}
	return status
}

// attach replaces source=@FILE and events=@FILE by the content of the file. A WebAssembly module is encoded as
// base64.
func attach(words []string) ([]string, error) {
	for _, name := range []string{"source", "events"} {
		p, _ := findParameter(words, name)
		path, isFile := strings.CutPrefix(p.value, "@")
		if !isFile {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if bytes.HasPrefix(text, []byte("\x00asm")) {
			text = []byte(base64.StdEncoding.EncodeToString(text))
		}
		words = p.replace(words, name+"="+string(text))
	}
	return words, nil
}

// resultHeader has the kind of the answer; failedTable is the kind of a table that shows a failure.
// noteHeader has text that belongs neither in JSON nor in a saved file, as a header or a trailer.
const (
	resultHeader = "X-LuneMQ-Result"
	noteHeader   = "X-LuneMQ-Note"
	failedTable  = "failed"
	// incompleteTrailer follows a file that lacks data.
	incompleteTrailer = "X-LuneMQ-Incomplete"
)

func exitStatus(resp *http.Response) int {
	switch {
	case resp.StatusCode == http.StatusBadRequest:
		return exitUsage
	case resp.StatusCode != http.StatusOK, resp.Header.Get(resultHeader) == "alert",
		resp.Header.Get(resultHeader) == failedTable:
		return exitFailed
	}
	return exitOK
}

// parseOptions reads the client's options at the beginning of args and returns the rest: the words
// of the command.
func parseOptions(args []string, stdin io.Reader) (options, []string, error) {
	o := options{socket: os.Getenv("LUNEMQ_ADMIN_SOCKET"), key: os.Getenv("LUNEMQ_ADMIN_API_KEY")}
	if o.socket == "" {
		o.socket = "/run/lunemq/admin.sock"
	}
	places := map[string]*string{"--socket": &o.socket, "--url": &o.url, "--api-key": &o.key}
	var given, json []string
	for len(args) > 0 {
		name, value, set := strings.Cut(args[0], "=")
		if name == "--json" && len(args) > 1 { // a flag of the command, but often written first
			json, args = args[:1], args[1:]
			continue
		}
		name = strings.ReplaceAll(name, "_", "-")
		place := places[name]
		if place == nil {
			break
		}
		args = args[1:]
		if !set {
			if len(args) == 0 {
				return o, nil, fmt.Errorf("%s needs a value", name)
			}
			value, args = args[0], args[1:]
		}
		*place = value
		given = append(given, name)
	}
	if slices.Contains(given, "--socket") && slices.Contains(given, "--url") {
		return o, nil, errors.New("--socket and --url are mutually exclusive")
	}
	if o.key == "-" && o.url != "" {
		line, err := bufio.NewReader(stdin).ReadString('\n')
		o.key = strings.TrimSpace(line)
		if o.key == "" {
			return o, nil, fmt.Errorf("--api-key -: no key on standard input: %v", err)
		}
	}
	return o, slices.Concat(args, json), nil
}

// plain is the format for files and other programs.
const plain = "text/plain"

// format returns the format of an answer that is written to w: on a terminal it fits the width, and has bold
// headers if the terminal supports them.
func format(w io.Writer) string {
	f, ok := w.(*os.File)
	if !ok {
		return plain
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return plain
	}
	style := ";style=bold"
	if os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" {
		style = ""
	}
	return fmt.Sprintf("%s%s;width=%d", plain, style, width)
}
