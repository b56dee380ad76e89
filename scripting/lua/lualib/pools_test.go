package lualib

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
)

type noClient struct{}

func (noClient) Close() {}

func TestPools_ShareOfATenant(t *testing.T) {
	for most, want := range map[int]int{100: 15, 8: 8} {
		synctest.Test(t, func(t *testing.T) {
			p := Pools[int, noClient]{MaxShare: func() int { return most }}
			_ = p.Ensure("p", 20, 0, func(int) (noClient, error) { return noClient{}, nil })
			ctx, cancel := context.WithTimeout(WithTenant(t.Context(), "acme"), time.Second)
			defer cancel()
			for got := range 21 {
				if _, _, err := p.Use(ctx, "p"); err != nil || got == 20 {
					if got != want || !errors.Is(err, fair.ErrBusy) {
						t.Errorf("%d connections, want %d: %v", got, want, err)
					}
					return
				}
			}
		})
	}
}
