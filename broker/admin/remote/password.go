package remote

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// withPassword replaces password=- in a command user by a line of standard input, which keeps the password out of the
// process list and the shell's history. On a terminal it asks twice, without echo.
func withPassword(words []string, stdin io.Reader, prompts io.Writer) ([]string, error) {
	p, _ := findParameter(words, "password")
	if p.value != "-" || words[0] != "user" {
		return words, nil
	}
	password, err := readPassword(stdin, prompts)
	if err != nil {
		return nil, fmt.Errorf("password=-: %w", err)
	}
	return p.replace(words, "password="+password), nil
}

func readPassword(stdin io.Reader, prompts io.Writer) (string, error) {
	f, ok := stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		line, _ := bufio.NewReader(stdin).ReadString('\n') // the last line needs no line break
		line = strings.TrimRight(line, "\r\n")
		if line == "" {
			return "", errors.New("there is no password on standard input")
		}
		return line, nil
	}
	var typed [2]string
	for i, prompt := range []string{"Password: ", "Repeat the password: "} {
		fmt.Fprint(prompts, prompt)
		text, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(prompts)
		if err != nil {
			return "", err
		}
		typed[i] = string(text)
	}
	if typed[0] != typed[1] {
		return "", errors.New("the passwords differ; nothing was changed")
	}
	return typed[0], nil
}
