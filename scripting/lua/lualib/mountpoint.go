package lualib

import "context"

type mountpointKey struct{}

// WithMountpoint adds the mountpoint of a call's client to the context. The functions of vmq_api use it unless the script names
// another one, so that a script that ignores mountpoints carries nothing from one to another.
func WithMountpoint(ctx context.Context, mountpoint string) context.Context {
	if mountpoint == "" {
		return ctx
	}
	return context.WithValue(ctx, mountpointKey{}, mountpoint)
}

type tenantKey struct{}

// WithTenant is WithMountpoint for the mountpoint of a tenant, whose calls get only a share of connections and cursors.
func WithTenant(ctx context.Context, mountpoint string) context.Context {
	return context.WithValue(WithMountpoint(ctx, mountpoint), tenantKey{}, mountpoint)
}

// Tenant returns the argument of WithTenant, or "".
func Tenant(ctx context.Context) string {
	name, _ := ctx.Value(tenantKey{}).(string)
	return name
}

// mountpoint returns the argument of WithMountpoint for the current call.
func (b *binding) mountpoint() string {
	name, _ := b.state.Value(mountpointKey{}).(string)
	return name
}
