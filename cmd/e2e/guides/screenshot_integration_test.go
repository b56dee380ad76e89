//go:build integration

package guides

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var screenshotFile = flag.String("screenshot", "", "`file` that TestScreenshot writes")

// TestScreenshot takes the picture of the dashboard that README.md shows; see make screenshot.
func TestScreenshot(t *testing.T) {
	if *screenshotFile == "" {
		return
	}
	dir := copyTree(t)
	changelog, err := os.ReadFile(filepath.Join(dir, "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("VERSION", string(regexp.MustCompile(`\d+\.\d+\.\d+`).Find(changelog)))
	r := newReader(t, dir)
	r.run("make cluster")
	b := e2etest.LogIn(t, "http://127.0.0.1:8891/", r.run("dist/lunemq-admin --socket data/nodes/n1/admin.sock api-key create"))
	b.Size(1280, 776, "light")

	// Groups of devices come and go for as long as the charts are wide.
	end := time.Now().Add(5 * time.Minute)
	var wg sync.WaitGroup
	for i, shape := range []func() string{
		func() string { return fmt.Sprint("pair --rate 2 --qos 1 --pairs ", 60+rand.N(140)) },
		func() string { return fmt.Sprint("fan-in --rate 3 --size 600 --publishers ", 20+rand.N(120)) },
		func() string { return fmt.Sprint("fan-out --rate 6 --qos 1 --subscribers ", 10+rand.N(120)) },
		func() string { return fmt.Sprint("pair --rate 4 --qos 1 --durable --pairs ", 5+rand.N(25)) },
	} {
		wg.Go(func() {
			for n := 0; time.Now().Before(end); n++ {
				args := fmt.Sprintf("%s --prefix g%d-%d --url 127.0.0.1:189%d --duration %ds", shape(), i, n, 1+i%3, 15+rand.N(30))
				if out, err := exec.Command(filepath.Join(dir, "dist/lunemq-bench"), strings.Fields(args)...).CombinedOutput(); err != nil {
					t.Errorf("%s: %v\n%s", args, err, out)
					return
				}
			}
		})
	}
	r.run("mosquitto_sub -p 1892 -i archive -c -q 1 -t 'archive/#' -E")
	for n := 1; time.Until(end) > 10*time.Second; n++ {
		<-time.After(4 * time.Second)
		r.run(fmt.Sprint("mosquitto_pub -p 1892 -q 1 -t archive/meter -m 230 --repeat ", 1+rand.N(30)))
		if n%20 == 0 {
			r.run("mosquitto_sub -p 1892 -i archive -c -q 1 -t 'archive/#' -W 2 || true")
		}
	}
	b.Sees("#state", "3 of 3")
	b.Shots = t.TempDir()
	b.Screenshot("dashboard")
	wg.Wait()
	png, err := os.ReadFile(filepath.Join(b.Shots, "dashboard.png"))
	if err == nil {
		err = os.WriteFile(*screenshotFile, png, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
