package pressure

import "testing"

// TestPackets_High: fewer large packets are received at a time while memory is short, but one of the
// largest size still fits into the half of one user.
func TestPackets_High(t *testing.T) {
	w := NewFixed(0, 128<<20)
	ample := w.Packets()
	w.SetUsed(104 << 20)
	if short := w.Packets(); short.Receiving != ample.Receiving/2 || short.Publish != ample.Publish || short.Receiving/2 < short.Publish {
		t.Errorf("%+v with ample memory, %+v at 81 %%", ample, short)
	}
}

func TestPackets_Clustered(t *testing.T) {
	for limit, want := range map[int64]int64{64 << 20: minPacket, 512 << 20: 1 << 20} {
		w := NewFixed(0, limit)
		if w.SetClustered(); w.Packets().Publish != want {
			t.Errorf("with a limit of %d: %+v", limit, w.Packets())
		}
	}
}
