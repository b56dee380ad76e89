package systree

import "time"

// Config holds the settings for $SYS.
type Config struct {
	_ struct{} `doc:"$SYS topics"`

	Enabled bool `key:"systree_enabled" default:"on" reload:"live" doc:"Publish the metrics of this node below $SYS/NODE. Clients need permission to subscribe to $SYS/#, as for other topics."`
	// Interval is 0 for off; less than a second counts as one.
	Interval time.Duration `key:"systree_interval" default:"20000" mosquitto:"10000" unit:"ms" range:"0..24h" reload:"live" doc:"Publishing interval. 0 = off; less than a second counts as one."`
	// Mosquitto's names do not depend on Enabled.
	Mosquitto  bool       `key:"systree_mosquitto_names" default:"off" mosquitto:"on" reload:"live" doc:"Also publish Mosquitto's topics ($SYS/broker/clients/connected and so on), retained, for tools written for Mosquitto. Works even with systree_enabled = off."`
	QoS        int        `key:"systree_qos" default:"0" range:"0..2" reload:"live" doc:"QoS of the messages."`
	Retain     bool       `key:"systree_retain" default:"off" reload:"live" doc:"Retain the messages below $SYS/NODE. They expire after three intervals."`
	Mountpoint Mountpoint `key:"systree_mountpoint" default:"off" reload:"live" doc:"Mountpoint of the messages. Clients of listeners with that mountpoint can read them. off = none."`
}

// interval returns the time between two rounds; 0 = never.
func (c *Config) interval() time.Duration {
	if c.Interval <= 0 || !c.Enabled && !c.Mosquitto {
		return 0
	}
	return max(c.Interval, time.Second)
}

// Mountpoint is a mountpoint; "off", or nothing, is the empty one.
type Mountpoint string

// UnmarshalText parses the written form.
func (m *Mountpoint) UnmarshalText(text []byte) error {
	*m = Mountpoint(text)
	if *m == "off" {
		*m = ""
	}
	return nil
}

// MarshalText returns the written form.
func (m Mountpoint) MarshalText() ([]byte, error) {
	if m == "" {
		return []byte("off"), nil
	}
	return []byte(m), nil
}
