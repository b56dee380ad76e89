// Package tenant is the plugin that makes a mountpoint a tenant, with limits and metrics of its own. It has the
// commands tenant add, set, delete, show and usage.
//
// The limits are shared records. The plugin copies them into the accounts of package broker/limits/tenancy, where the core
// enforces them. API keys that are bound to a mountpoint belong to package broker/admin.
//
// Read first: plugin.go, then limits.go.
package tenant
