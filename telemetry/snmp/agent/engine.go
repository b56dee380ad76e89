package agent

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/lunemq/lunemq/conf/atomicfile"
)

// Engine is the SNMP engine's identity and its clock. Immutable, safe for
// concurrent use.
//
// Spec: RFC 3411 §5 (SnmpEngineID); RFC 3414 §2.2 (boots and time).
type Engine struct {
	id    string
	boots int32
	start time.Time
}

// EngineFile is the file below the data directory with the engine's identity and its number of
// starts. Without the file the engine gets a new identity, which managers must be told. With
// an old copy of it, recorded messages can be replayed.
const EngineFile = "snmp.json"

// engineFile is the file's content.
type engineFile struct {
	EngineID string `json:"engine_id"` // hexadecimal, 5 to 32 octets
	Boots    int32  `json:"boots"`     // starts so far, from 1
}

// engineRandom is the number of random octets in an engine ID, which has 13 in all. It is short
// because each Report has it twice.
const engineRandom = 8

// OpenEngine reads the engine's file below dir, or creates it with a new identity for the
// enterprise (a private enterprise number), and counts one start. It syncs the file before
// it returns, so that no two starts have the same number, also after a power failure.
//
// Errors: the file cannot be read or written, or is not valid.
// Spec: RFC 3414 §2.2.2; RFC 3411 §5 (format 5).
func OpenEngine(dir string, enterprise uint32, now time.Time) (*Engine, error) {
	path := filepath.Join(dir, EngineFile)
	f, id, err := readEngineFile(path, enterprise)
	if err != nil {
		return nil, err
	}
	// At the highest number of starts the engine refuses authenticated messages, and the
	// number stays.
	if f.Boots < math.MaxInt32 {
		f.Boots++
	}
	text, err := json.Marshal(f)
	if err == nil {
		err = atomicfile.Write(path, append(text, '\n'), 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("snmp: %w", err)
	}
	return &Engine{id: string(id), boots: f.Boots, start: now}, nil
}

// ID returns the engine ID, 5 to 32 octets.
func (e *Engine) ID() string { return e.id }

// At returns the number of starts, and the seconds since the last one.
func (e *Engine) At(now time.Time) (boots, seconds int32) {
	return e.boots, int32(min(max(now.Sub(e.start)/time.Second, 0), math.MaxInt32))
}

// readEngineFile returns the content of the file and its engine ID, or a new identity if there is no file.
func readEngineFile(path string, enterprise uint32) (engineFile, []byte, error) {
	var f engineFile
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		id := binary.BigEndian.AppendUint32(nil, 1<<31|enterprise)
		id = append(id, 5)
		random := make([]byte, engineRandom)
		_, _ = rand.Read(random) // never fails, see its documentation
		f.EngineID = hex.EncodeToString(append(id, random...))
	case err != nil:
		return f, nil, fmt.Errorf("snmp: %w", err)
	default:
		if err := json.Unmarshal(text, &f); err != nil {
			return f, nil, fmt.Errorf("snmp: %s: %w", path, err)
		}
	}
	id, err := hex.DecodeString(f.EngineID)
	if err != nil || len(id) < 5 || len(id) > 32 || f.Boots < 0 {
		return f, nil, fmt.Errorf("snmp: %s does not contain an engine ID of 5 to 32 octets and a boot count; remove it to get a new identity", path)
	}
	return f, id, nil
}
