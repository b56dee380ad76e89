package logs

import (
	"context"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func withTenants(to *counted, shortDisk bool) *Log {
	log := New(slog.LevelDebug, Output{Handler: Form("logfmt", to)})
	log.LimitTenants(Tenants{Has: func(m string) bool { return m == "acme" || m == "beta" }, ShortDisk: func() bool { return shortDisk }})
	return log
}

func TestQuota_OmitsAndCounts(t *testing.T) {
	for shortDisk, limit := range map[bool]int{false: quotaBurst, true: quotaBurst / shortDiskCost} {
		synctest.Test(t, func(t *testing.T) {
			const events = 2000
			var to counted
			log, value := withTenants(&to, shortDisk), strings.Repeat("\x01", 4000)
			for range events / 2 {
				log.Info("flood", "mountpoint", "acme", "err", value)
				log.With("mountpoint", "acme").Info("flood", "err", value)
			}
			log.Warn("kept", "mountpoint", "acme")
			log.Debug("kept", "mountpoint", "acme")
			log.Info("kept", "mountpoint", "beta")
			log.Info("kept", "mountpoint", "no tenant")
			<-time.After(30 * time.Second)
			log.Info("kept", "mountpoint", "acme")
			log.Close()
			text, _ := to.text()
			sum := strings.Count(text, "msg=flood")
			for _, m := range regexp.MustCompile(`tenant=acme lines=(\d+)`).FindAllStringSubmatch(text, -1) {
				n, _ := strconv.Atoi(m[1])
				sum += n
			}
			if kept := strings.Count(text, "msg=kept"); len(text) > limit || sum != events || kept != 5 {
				t.Errorf("%d of %d bytes, %d of %d events written or counted, %d of 5 others", len(text), limit, sum, events, kept)
			}
		})
	}
}

func TestQuota_ForgetsDeletedTenants(t *testing.T) {
	var s quotas
	current := "acme"
	s.tenants.Store(&Tenants{Has: func(name string) bool { return name == "acme" || name == current }})
	kept := s.of("acme")
	for i := range sweepEvery {
		current = strconv.Itoa(i)
		s.of(current)
	}
	if _, found := s.byMountpoint.Load("0"); found || s.of("acme") != kept {
		t.Error("only the quotas of deleted tenants should be gone")
	}
}

func TestQuota_Paces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, began := withTenants(new(counted), false), time.Now()
		for range quotaBurst/quotaPerSecond + 10 {
			log.Charge("acme", strings.Repeat("x", quotaPerSecond-lineOverhead))
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if log.AwaitQuota(ended, "acme") == nil || log.AwaitQuota(ended, "beta") != nil || log.AwaitQuota(ended, "") != nil {
			t.Error("only acme should wait")
		}
		if err := log.AwaitQuota(t.Context(), "acme"); err != nil || time.Since(began) != 10*time.Second {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

// TestFolds_Large: failures that are long and all differ take little memory, and leave room for those of other mountpoints.
func TestFolds_Large(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to counted
		log := New(slog.LevelInfo, Output{Handler: Form("logfmt", &to)})
		for range 2 {
			before, _ := to.text()
			for i := range 1000 {
				log.Warn("connection ended", "client_id", "a", "mountpoint", "acme", "err", strconv.Itoa(i)+strings.Repeat("x", maxValue))
			}
			log.Warn("connection ended", "client_id", "b", "mountpoint", "beta", "err", strings.Repeat("x", maxValue))
			text, _ := to.text()
			if text = text[len(before):]; len(text) > maxFoldBytes/4 || len(text) < maxFoldBytes/8 || !strings.Contains(text, "client_id=b") {
				t.Errorf("%d bytes are logged, ending in %.200s", len(text), text[strings.LastIndex(text, "time="):])
			}
			<-time.After(3 * foldInterval)
		}
	})
}
