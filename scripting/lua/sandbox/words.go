package sandbox

import (
	"strings"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// stringID identifies the memory of a string. Data from outside can equal a constant of the source, but never be it.
type stringID struct {
	data *byte
	size int
}

func idOf(s string) stringID { return stringID{unsafe.StringData(s), len(s)} }

// piece is a part of a string that a script has built.
type piece struct {
	text     string
	constant bool // it is from the source
}

// provenance records how strings were built from constants that have spaces, for State.Words.
type provenance struct {
	on        bool // a program uses a library that calls Words
	constants map[stringID]bool
	loaded    map[stringID][]piece // built while the script was loaded
	built     map[stringID][]piece // built in this call
	bytes     int                  // that built keeps in memory
}

// maxProvenance is the value of provenance.bytes from which nothing more is recorded.
const maxProvenance = 2 << 20

func (p *provenance) addProgram(program *Program) {
	p.on = p.on || program.Mentions("redis")
	if p.constants == nil {
		p.constants = map[stringID]bool{}
	}
	for _, text := range program.spaced {
		p.constants[idOf(text)] = true
	}
}

// noteSpaced gives each constant with a space memory of its own, since Go shares that of strings of one byte.
func (p *Program) noteSpaced(constants []lua.LValue) {
	for i, c := range constants {
		if text, ok := c.(lua.LString); ok && strings.Contains(string(text), " ") {
			own := strings.Clone(string(text))
			constants[i], p.spaced = lua.LString(own), append(p.spaced, own)
		}
	}
}

// endLoad keeps what has been recorded for all later calls.
func (p *provenance) endLoad() {
	p.loaded = p.built
	p.reset()
}

func (p *provenance) reset() { p.built, p.bytes = nil, 0 }

func (p *provenance) active() bool { return p.on && p.bytes < maxProvenance }

// of returns the pieces of a string, or nil if none is known to be a constant with a space.
func (p *provenance) of(text string) []piece {
	switch id := idOf(text); {
	case p.constants[id]:
		return []piece{{text, true}}
	case p.built[id] != nil:
		return p.built[id]
	default:
		return p.loaded[id]
	}
}

// joining collects the pieces of a string that is being built.
type joining struct {
	*provenance
	pieces []piece
	spaced bool // one of them is a constant
}

// maxPieces is the number of pieces from which a string is not recorded.
const maxPieces = 4096

// add appends a string of the script.
func (j *joining) add(text string) {
	if !j.active() || len(j.pieces) >= maxPieces {
		return
	}
	if known := j.of(text); known != nil {
		j.pieces, j.spaced = append(j.pieces, known...), true
	} else {
		j.pieces = append(j.pieces, piece{text: text})
	}
}

// addFormat appends the text between two directives of a format.
func (j *joining) addFormat(format, text string) {
	if j.active() && len(j.pieces) < maxPieces {
		constant := j.constants[idOf(format)]
		j.pieces, j.spaced = append(j.pieces, piece{text, constant}), j.spaced || constant
	}
}

// end records the result.
func (j *joining) end(result string) {
	switch {
	case !j.spaced:
	case len(j.pieces) >= maxPieces: // or a longer string would take this one for a single value
		j.bytes = maxProvenance
	default:
		if j.built == nil {
			j.built = map[stringID][]piece{}
		}
		j.built[idOf(result)] = j.pieces
		j.bytes += 64 + 2*len(result) + 24*cap(j.pieces)
	}
}

// Words splits a string at the spaces that come from constants of the source. All other text stays within its word, and
// an empty value between such spaces is an empty word, so data cannot change the number of words. It follows the
// operator .., string.format and table.concat, in scripts that mention the library redis. For other strings it returns nil.
func (s *State) Words(text string) (words []string) {
	var word []string
	flush := func() {
		if len(word) > 0 {
			words, word = append(words, strings.Join(word, "")), word[:0]
		}
	}
	for _, p := range s.provenance.of(text) {
		if !p.constant {
			word = append(word, p.text)
			continue
		}
		for i, part := range strings.Split(p.text, " ") {
			if i > 0 {
				flush()
			}
			if part != "" {
				word = append(word, part)
			}
		}
	}
	flush()
	return words
}
