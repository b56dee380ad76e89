package hook

// Revocation selects the clients that may have lost a permission because the rules of a plugin have changed.
// The broker asks the plugins again about selected subscriptions and wills, and closes selected connections.
// The methods are called concurrently and must not block.
type Revocation interface {
	// Connection reports whether the credentials of a connected client are no longer valid.
	Connection(c *Client) bool
	// Subscription reports whether the change affects a filter, in the form that the client has sent.
	Subscription(c *Client, filter string) bool
	// Will reports whether the change affects the topic of a will.
	Will(c *Client, topic string) bool
}

// Described is a Revocation that names its cause, for the log and for explain last.
type Described interface {
	// Describe returns what has changed, such as "ACL file", and why Connection has selected a client.
	Describe() (changed, disconnected string)
}

// Scope selects the clients whose permissions may have changed.
type Scope struct {
	Everyone   bool // in all mountpoints
	Mountpoint string
	Username   string // "" = all clients of the mountpoint
}

// Deletion is a Revocation that includes deleted users.
type Deletion interface {
	// Deleted reports whether the user of a session has been deleted by this change. The session then ends. The login source of
	// its principal may be unknown.
	Deleted(c *Client) bool
}

// Confined is a Revocation that affects one mountpoint only.
type Confined interface {
	Mountpoint() string
	// Reviewed is called once, when the broker has compared its sessions with the change for the last time.
	Reviewed()
}
