package subtrie

import "strings"

// ShallowLevels is the number of first levels in which wildcards do not make a pattern deep, see HasPatternRoom.
const ShallowLevels = 7

// deepPattern returns the levels at which a filter has "+" as a bitmap, or "" if they are all within ShallowLevels.
func deepPattern(filter string) string {
	filter = filter[:strings.LastIndexByte(filter, '+')+1]
	last := strings.Count(filter, "/")
	if last < ShallowLevels {
		return ""
	}
	bitmap, i := make([]byte, last/8+1), 0
	for level := range strings.SplitSeq(filter, "/") {
		if level == "+" {
			bitmap[i/8] |= 1 << (i % 8)
		}
		i++
	}
	return string(bitmap)
}

// countPattern counts a subscription that was added (1) or removed (-1). Called with the lock held.
func (t *Trie[S]) countPattern(mountpoint, filter string, by int) {
	if mountpoint == "" {
		return
	}
	pattern := deepPattern(filter)
	if pattern == "" {
		return
	}
	counts := t.patterns[mountpoint]
	if counts == nil {
		counts = map[string]int{}
		t.patterns[strings.Clone(mountpoint)] = counts
	}
	counts[pattern] += by
	if counts[pattern] == 0 {
		delete(counts, pattern)
	}
	if len(counts) == 0 {
		delete(t.patterns, mountpoint)
	}
}

// HasPatternRoom reports whether a filter adds no deep pattern to a mountpoint, or that has fewer than limit. Those of the default
// mountpoint are not counted.
//
// The pattern of a filter is the set of levels at which it has "+". Match follows at most one path for each pattern, so their
// number bounds its search, whatever the number of filters. There are only 2^ShallowLevels patterns that are not deep.
func (t *Trie[S]) HasPatternRoom(mountpoint, filter string, limit int) bool {
	pattern := deepPattern(filter)
	if pattern == "" {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := t.patterns[mountpoint]
	return len(counts) < limit || counts[pattern] > 0
}
