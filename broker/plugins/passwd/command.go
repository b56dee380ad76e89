package passwd

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/term"

	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
)

const passwdUsage = `Usage: lunemq passwd [-c [-f]] FILE USER    set the password of a user
       lunemq passwd -D FILE USER           delete a user
       lunemq passwd -U FILE                hash the clear text passwords of a file

  -c  create FILE, readable only by its owner; with -f even if it exists
      (the broker must be able to read it: chown it to the user it runs as)

The password is prompted for twice; without a terminal two lines of standard input
are read. A running broker applies the change after passwd.password_reload_interval.
`

// passwdCall is the parsed command line of lunemq passwd.
type passwdCall struct {
	create, force, remove, upgrade, help bool
	file, user                           string
}

// command edits a password file, with the arguments of vmq-passwd. The exit status is 0 when done, 1
// if it failed and nothing was changed, and 2 for wrong usage.
func command(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	call, err := parsePasswdCall(args)
	if err != nil {
		fmt.Fprintf(stderr, "lunemq passwd: %v\n%s", err, passwdUsage)
		return 2
	}
	switch {
	case call.help:
		io.WriteString(stdout, passwdUsage)
	case call.upgrade:
		err = upgradePasswords(call.file)
	case call.remove:
		err = removeUser(call.file, call.user, stderr)
	default:
		err = setPassword(call, stdin, stderr)
	}
	if err != nil {
		fmt.Fprintf(stderr, "lunemq passwd: %v\n", err)
		return 1
	}
	return 0
}

func parsePasswdCall(args []string) (passwdCall, error) {
	var c passwdCall
	flags := map[rune]*bool{'c': &c.create, 'f': &c.force, 'D': &c.remove, 'U': &c.upgrade, 'h': &c.help}
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' {
		arg := args[0]
		args = args[1:]
		if arg == "--" {
			break
		}
		if arg == "--help" {
			arg = "-h"
		}
		for _, r := range arg[1:] {
			if flags[r] == nil {
				return c, fmt.Errorf("unknown option %q", arg)
			}
			*flags[r] = true
		}
	}
	want := 2
	switch {
	case c.help:
		return c, nil
	case c.force && !c.create:
		return c, errors.New("-f needs -c")
	case c.create && c.remove, c.create && c.upgrade, c.remove && c.upgrade:
		return c, errors.New("-c, -D and -U are mutually exclusive")
	case c.upgrade:
		want = 1
	}
	if len(args) != want {
		return c, fmt.Errorf("got %d arguments, want %d", len(args), want)
	}
	c.file = args[0]
	if want == 2 {
		c.user = args[1]
	}
	return c, nil
}

// setPassword adds or replaces a user.
func setPassword(c passwdCall, stdin io.Reader, stderr io.Writer) error {
	if err := CheckUser(c.user); err != nil {
		return err
	}
	if _, err := c.open(); err != nil { // fails before the user types a password
		return err
	}
	password, err := askPassword(stdin, stderr)
	if err != nil {
		return err
	}
	defer LockUsers(c.file)()
	f, err := c.open()
	if err != nil {
		return err
	}
	line := c.user + ":" + HashPassword(password, pwhash.NewSalt())
	if at := f.Find(c.user); at >= 0 {
		f.Lines[at] = line
	} else {
		f.Lines = append(f.Lines, line)
	}
	return f.Write()
}

// open returns the content of the password file. With c.create it has no users yet: the file is new
// or, with c.force, replaces an existing one.
func (c *passwdCall) open() (*UserFile, error) {
	f, err := ReadUsers(c.file)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case c.create && !missing && !c.force:
		return nil, fmt.Errorf("%s exists; omit -c to add a user, or use -cf to replace the file", c.file)
	case c.create && (err == nil || missing):
		f.Lines = nil
	case missing:
		return nil, fmt.Errorf("%w; -c creates it", err)
	case err != nil:
		return nil, err
	}
	return f, nil
}

func removeUser(file, user string, stderr io.Writer) error {
	defer LockUsers(file)()
	f, err := ReadUsers(file)
	if err != nil {
		return err
	}
	at := f.Find(user)
	if at < 0 {
		fmt.Fprintf(stderr, "Warning: user %q is not in %s\n", user, file)
		return nil
	}
	f.Lines = append(f.Lines[:at], f.Lines[at+1:]...)
	return f.Write()
}

// upgradePasswords hashes clear text passwords; hashed ones stay as they are.
func upgradePasswords(file string) error {
	defer LockUsers(file)()
	f, err := ReadUsers(file)
	if err != nil {
		return err
	}
	var bad []error
	for i, line := range f.Lines {
		if f.Lines[i], err = HashLine(strings.TrimSuffix(line, "\r"), pwhash.NewSalt()); err != nil {
			bad = append(bad, fmt.Errorf("%s:%d: %w", file, i+1, err))
		}
	}
	if len(bad) > 0 {
		return errors.Join(append(bad, errors.New("nothing was changed"))...)
	}
	return f.Write()
}

// askPassword reads the password twice: from a terminal without echo, otherwise from two lines of
// input.
func askPassword(stdin io.Reader, stderr io.Writer) ([]byte, error) {
	ask := lineReader(stdin)
	if f, ok := stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fd := int(f.Fd())
		restore, err := guardTerminal(fd)
		if err != nil {
			return nil, err
		}
		defer restore()
		ask = func(prompt string) ([]byte, error) {
			io.WriteString(stderr, prompt)
			defer fmt.Fprintln(stderr) // the terminal did not echo Return
			return term.ReadPassword(fd)
		}
	}
	first, err := ask("Password: ")
	if err != nil {
		return nil, fmt.Errorf("no password: %w", err)
	}
	if len(first) == 0 {
		return nil, errors.New("the password is empty")
	}
	second, err := ask("Again: ")
	if err != nil {
		return nil, fmt.Errorf("the password was not repeated: %w", err)
	}
	if !bytes.Equal(first, second) {
		return nil, errors.New("the passwords differ")
	}
	return first, nil
}

// lineReader returns a function that reads a line and ignores the prompt.
func lineReader(r io.Reader) func(prompt string) ([]byte, error) {
	b := bufio.NewReader(r)
	return func(string) ([]byte, error) {
		line, err := b.ReadBytes('\n')
		if err == io.EOF && len(line) > 0 {
			err = nil
		}
		return bytes.TrimRight(line, "\r\n"), err
	}
}

// guardTerminal switches the terminal's echo on again if the user interrupts the program.
func guardTerminal(fd int) (restore func(), err error) {
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	go func() {
		if _, interrupted := <-stop; interrupted {
			term.Restore(fd, state)
			os.Exit(130)
		}
	}()
	return func() {
		signal.Stop(stop)
		close(stop)
	}, nil
}
