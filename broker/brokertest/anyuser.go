package brokertest

import (
	"context"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
)

// AnyUser returns a plugin that vouches for every user name, in every mountpoint. Unlike with check_usernames = off, each
// name then has its own shares of the broker's resources. It needs plugins.any_user=on.
func AnyUser() []broker.Plugin { return []broker.Plugin{Hooks("any_user", anyUser{})} }

type anyUser struct{}

func (anyUser) AuthOnRegister(_ context.Context, q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	q.Vouch(hook.Login{Bound: true})
	return hook.Accept, nil
}
