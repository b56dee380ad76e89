//go:build integration

package graphite

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

// fetch prints the points of whisper files.
const fetch = `
import sys, whisper
for path in sys.argv[1:]:
    (start, _, step), values = whisper.fetch(path, 0)
    for i, v in enumerate(values):
        if v is not None: print(int(v), start + i * step)
`

func TestIntegration_Carbon(t *testing.T) {
	t.Parallel()
	s := dbtest.Carbon(t)
	points := func(pattern string) []string {
		files, _ := filepath.Glob(filepath.Join(s.Dir(), "whisper", pattern))
		out, _ := exec.Command("/usr/bin/python3", append([]string{"-c", fetch}, files...)...).Output() // a file may be half written
		return slices.Collect(strings.Lines(string(out)))
	}
	url, at := "url=graphite://"+s.Address(), time.Now().Unix()-600
	x := targettest.Open(t, Driver(), url, "field.v=payload.v", "time=payload.at")
	long := strings.Repeat("a", maxNode)
	x.Accepts(targettest.Record("own/a b/ü/"+long, fmt.Sprintf(`{"v": true, "at": %d}`, at)), targettest.Record("own/a b/ü/"+long, fmt.Sprintf(`{"v": 2, "at": %d999}`, at+1)))
	targettest.Open(t, Driver(), url, "tag.site=topic.2").Accepts(targettest.Record("tagged/~a;b c", "3"))
	targettest.Eventually(t, "points with their own timestamps, and with tags", func() error {
		own, tagged := points("own/a_b/ü/"+long+"/v.wsp"), points("_tagged/*/*/*site=_a_b_c.wsp")
		if !slices.Equal(own, []string{fmt.Sprintln(1, at), fmt.Sprintln(2, at+1)}) || len(tagged) != 1 {
			return fmt.Errorf("got %q and %q", own, tagged)
		}
		return nil
	})

	x = targettest.Open(t, Driver(), url, "rows=payload", "metric=rows.{row[0]}", "field.v=row[1] as boolean", "time=row[2] as time(Asia/Tokyo)")
	local := time.Unix(at+9*3600, 0).UTC().Format(time.DateTime)
	x.RefusesRows(x.Rows("t", fmt.Sprintf(`[["c", "ON", %[1]q], ["c", "OFF", %[1]q]]`, local)), "would overwrite")
	x.Accepts(x.Rows("t", fmt.Sprintf(`[["a", "ON", %[1]q], ["b", "OFF", %[1]q]]`, local))...)
	targettest.Eventually(t, "rows with declared types", func() error {
		if got := points("rows/*/v.wsp"); !slices.Equal(got, []string{fmt.Sprintln(1, at), fmt.Sprintln(0, at)}) {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})

	targettest.Run(t, targettest.Server{Driver: Driver(), Settings: []string{url}, DropsRepeats: true, Unconfirmed: true,
		Stop: func() { s.Shutdown(syscall.SIGTERM) }, Start: s.Start,
		Stored: func() (list []int) {
			for _, p := range points("suite/*/n.wsp") {
				n, _ := strconv.Atoi(strings.Fields(p)[0])
				list = append(list, n)
			}
			return list
		}})
}
