package tenancy

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// storeModel is a store that works off bytes at a fixed rate. A heavy tenant offers 40 MB a second, and a light one 5 MB.
type storeModel struct {
	Accounts
	heavy, light *Account
	capacity     float64       // bytes per second
	base         time.Duration // latency when it is idle
	backlog      float64       // bytes
}

func newStoreModel(capacity float64, base time.Duration) *storeModel {
	m := &storeModel{capacity: capacity, base: base}
	m.Update(map[string]*Limits{"heavy": &noLimits, "light": &noLimits})
	m.heavy, m.light = m.Of("heavy"), m.Of("light")
	return m
}

// run returns the rate of the heavy tenant and the mean latency for a time.
func (m *storeModel) run(d time.Duration) (rate float64, latency time.Duration) {
	const step = 5 * time.Millisecond
	for range d / step {
		m.light.Spend(time.Now(), 25_000)
		if !m.heavy.Overcommitted(int(m.backlog)) {
			m.heavy.Spend(time.Now(), 200_000)
			m.backlog, rate = m.backlog+200_000, rate+200_000/d.Seconds()
		}
		time.Sleep(step)
		synctest.Wait()
		m.backlog = max(0, m.backlog-m.capacity*step.Seconds())
		took := m.base + time.Duration(m.backlog/m.capacity*float64(time.Second))
		m.Committed(time.Now(), took)
		latency += took / (d / step)
	}
	return rate, latency
}

func TestCongestion_KeepsLatencyLow(t *testing.T) {
	for _, base := range []time.Duration{time.Millisecond, 80 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			m := newStoreModel(15e6, base)
			m.run(30 * time.Second)
			m.light.Throttled.Store(0) // the base latency is known now
			if rate, latency := m.run(time.Minute); rate < m.capacity/2 || latency > 2*base+tolerableDelay {
				t.Errorf("base %v: %.0f bytes a second, with a latency of %v", base, rate, latency)
			}
			if m.heavy.Throttled.Load() == 0 || m.light.Throttled.Load() != 0 {
				t.Errorf("pauses: %d of the heavy tenant, %d of the light one", m.heavy.Throttled.Load(), m.light.Throttled.Load())
			}
		})
	}
}

func TestCongestion_RecoversIfTenantsAreNotToBlame(t *testing.T) {
	for name, disturb := range map[string]func(*storeModel){
		"stall":       func(m *storeModel) { m.Committed(time.Now(), time.Minute) },
		"slower disk": func(m *storeModel) { m.base = 200 * time.Millisecond },
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newStoreModel(100e6, 0)
			m.run(time.Second)
			disturb(m)
			m.run(30 * time.Second)
			if rate, _ := m.run(10 * time.Second); rate < 39e6 {
				t.Errorf("%s: %.0f bytes a second", name, rate)
			}
		})
	}
}

func TestCongestion_WorkThatCannotPauseSlowsNoOtherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newStoreModel(0, 0)
		m.Committed(time.Now(), 0)
		spend := func() {
			m.heavy.Spend(time.Now(), 400_000)
			m.light.Spend(time.Now(), 100_000)
			time.Sleep(10 * time.Millisecond)
		}
		for range 400 {
			spend()
			m.Committed(time.Now(), time.Second)
		}
		if m.heavy.Throttled.Load() == 0 || m.light.Throttled.Load() != 0 {
			t.Errorf("pauses: %d of the heavy tenant, %d of the light one", m.heavy.Throttled.Load(), m.light.Throttled.Load())
		}
		for i := range 3000 { // without commits
			spend()
			if i > 2000 && m.heavy.Pause(time.Now()) > 0 {
				t.Fatal("the rate does not recover")
			}
		}
	})
}

func TestCongestion_UncountedWorkIsNotBlamedOnATenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newStoreModel(0, 0)
		began, processors := time.Now(), runtime.GOMAXPROCS(0)
		m.ProcessorTime = func() time.Duration { return time.Since(began) * time.Duration(processors) }
		for i := range 2000 {
			m.light.Spend(time.Now(), int64(processors)*80_000) // two fifths of them
			time.Sleep(10 * time.Millisecond)
			m.Committed(time.Now(), time.Duration(min(1, i/300))*200*time.Millisecond)
		}
		if n := m.light.Throttled.Load(); n != 0 {
			t.Errorf("%d pauses of the tenant that does not keep the processors busy", n)
		}
	})
}
