//go:build integration

package shipped

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// scraper is a Prometheus that scrapes one target each second.
type scraper struct {
	t   *testing.T
	api string
}

// scrape starts Prometheus with the shipped rules and waits until it has scraped the target
// several times, in whatever format it asks for.
func scrape(t *testing.T, target string) *scraper {
	t.Helper()
	dir := t.TempDir()
	config := fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [lunemq.rules.yml]\nscrape_configs:\n  - job_name: lunemq\n    static_configs: [{targets: [%q]}]\n", target)
	for name, text := range map[string]string{"prometheus.yml": config, "lunemq.rules.yml": text(t, "packaging/prometheus/lunemq.rules.yml")} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	path, err := exec.LookPath("prometheus")
	if err != nil {
		t.Fatalf("%v: .ci/packages names the package that has it", err)
	}
	cmd := exec.Command(path, "--config.file="+dir+"/prometheus.yml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address, "--log.level=warn")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	s := &scraper{t, "http://" + address + "/api/v1/"}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for range 600 {
		var result []any
		if s.get("query?query="+url.QueryEscape("count_over_time(up[1m]) > 3 and up == 1"), &struct{ Result *[]any }{&result}) == nil && len(result) > 0 {
			return s
		}
		<-tick.C
	}
	t.Fatal("Prometheus has not scraped the target")
	return nil
}

// get reads the data of an answer of Prometheus' API.
func (s *scraper) get(path string, into any) error {
	resp, err := http.Get(s.api + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct {
		Status, Error string
		Data          any
	}{Data: into}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return err
	}
	if answer.Status != "success" {
		return fmt.Errorf("%s: %s", path, answer.Error)
	}
	return nil
}

// expressions returns what a dashboard or a file of rules asks for.
func expressions(t *testing.T, path string) (list []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(`"?expr"?: ("(?:[^"\\]|\\.)*")`).FindAllStringSubmatch(text(t, path), -1) {
		var expr string
		if err := json.Unmarshal([]byte(m[1]), &expr); err != nil {
			t.Fatal(err)
		}
		list = append(list, strings.NewReplacer("$__rate_interval", "10s", "$node", ".*").Replace(expr))
	}
	return list
}

// TestIntegration_Prometheus: Prometheus finds every metric that the shipped dashboard and
// rules name, and each query of the dashboard returns data.
func TestIntegration_Prometheus(t *testing.T) {
	web := httptest.NewServer(figures())
	defer web.Close()
	s := scrape(t, strings.TrimPrefix(web.URL, "http://"))
	var names []string
	if err := s.get("label/__name__/values", &names); err != nil {
		t.Fatal(err)
	}
	paths := []string{"packaging/prometheus/lunemq.rules.yml"}
	for _, d := range dashboards {
		paths = append(paths, "packaging/grafana/prometheus/lunemq-"+d.name+".json")
	}
	for _, path := range paths {
		list := expressions(t, path)
		if len(list) < 6 {
			t.Errorf("%s has %d expressions", path, len(list))
		}
		for _, expr := range list {
			for _, name := range regexp.MustCompile(namespace+`\w+`).FindAllString(expr, -1) {
				if !slices.Contains(names, name) {
					t.Errorf("%s: Prometheus has no %s", path, name)
				}
			}
			expr = strings.TrimSuffix(expr, " > 0") // the broker is idle
			var result []any
			err := s.get("query?query="+url.QueryEscape(expr), &struct{ Result *[]any }{&result})
			if dashboard := strings.HasSuffix(path, ".json"); err != nil || dashboard && len(result) == 0 {
				t.Errorf("%s: %s gives %d series, %v", path, expr, len(result), err)
			}
		}
	}
}
