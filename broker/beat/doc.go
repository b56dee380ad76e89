// Package beat aligns periodic work to the wall clock, so that it shares wake-ups. On an idle machine a wake-up
// costs much more than the work that follows it. Tasks whose periods are multiples of half a second run together,
// and so do those of nodes whose clocks agree. Nothing depends on that agreement.
//
// Read first: beat.go.
package beat
