package postgres

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func TestRow_ChargesNamesOfColumns(t *testing.T) {
	s := sandbox.New(sandbox.Options{})
	defer s.Close()
	s.Begin(t.Context(), sandbox.Limits{Memory: 1 << 20})
	row(s.L, s, []pgconn.FieldDescription{{Name: strings.Repeat("k", 10_000)}}, [][]byte{[]byte("v")})
	if n := s.Allocated(); n < 10_000 {
		t.Errorf("%d bytes are charged", n)
	}
}
