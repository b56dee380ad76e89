package engine

import (
	"time"
)

// Rate limit for log lines about the failed calls of one script: the interval and the burst.
const (
	logEvery = time.Second
	logBurst = 20
)

// stateLocked returns the active version or nil, its status compared with the file, and the last
// error.
func (e *Engine) stateLocked(s *Script) (v *version, status, problem string) {
	v = s.current.Load()
	status = "loaded"
	if s.failed != nil {
		problem = s.failed.Error()
		status = "failed"
		if v != nil {
			status = "old version"
		}
	} else if v != nil && v.unregistered {
		problem = "it registers no hook, and is never called: see script check"
	}
	if v == nil && s.refusesAll.Load() && e.cfg.Load().OnError != "next" {
		problem = "all deciding hooks refuse until it loads: " + problem
	}
	return v, status, problem
}

// executionMode describes for tables where the hooks are called.
func (v *version) executionMode() string {
	if v.onWorkers.Load() {
		return "workers: " + v.workerReason
	}
	return "loop"
}

// rows returns the table of scripts. While scripts are being loaded it returns the last table, so
// that readers of metrics do not wait.
func (e *Engine) rows() []FileRow {
	if !e.mu.TryLock() {
		return *e.lastRows.Load()
	}
	defer e.mu.Unlock()
	list := []FileRow{}
	for _, s := range *e.scripts.Load() {
		v, status, problem := e.stateLocked(s)
		r := FileRow{Name: s.name, State: status, Error: problem}
		if v != nil {
			r.Where, r.Loaded, r.States = v.executionMode(), s.loaded, int64(v.instanceCount())
		}
		list = append(list, r)
	}
	e.lastRows.Store(&list)
	return list
}
