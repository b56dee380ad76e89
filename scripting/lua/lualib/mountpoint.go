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

// mountpoint returns the argument of WithMountpoint for the current call.
func (b *binding) mountpoint() string {
	name, _ := b.state.Value(mountpointKey{}).(string)
	return name
}
