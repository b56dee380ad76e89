package conn

import "context"

// InTenantTurn calls route once the commits of a mountpoint have room, and no other such call of it runs. It is for messages
// without a connection that could pause, such as those from other nodes. Only tenants wait. The error is that of ctx; route
// was then not called.
func (s *Server) InTenantTurn(ctx context.Context, mountpoint string, route func()) error {
	return whenCommitted(ctx, s.Tenants.Of(mountpoint), route)
}
