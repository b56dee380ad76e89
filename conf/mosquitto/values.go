package mosquitto

import (
	"fmt"
	"strconv"
	"strings"
)

// conversion returns the settings for a value. Keys of listeners and bridges are relative to their names. An
// invalid value is passed on, and reported when the setting is checked.
type conversion func(value string) []Setting

// same gives the named settings the value of the option.
func same(keys ...string) conversion {
	return converted(func(value string) string { return value }, keys...)
}

// converted gives the named settings the result of f.
func converted(f func(string) string, keys ...string) conversion {
	return func(value string) (list []Setting) {
		for _, k := range keys {
			list = append(list, Setting{Key: k, Value: f(value)})
		}
		return list
	}
}

// words returns a function that replaces values. pairs alternates between a value and its replacement.
func words(pairs ...string) func(string) string {
	return func(value string) string {
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] == value {
				return pairs[i+1]
			}
		}
		return value
	}
}

// onOff converts a boolean.
func onOff(keys ...string) conversion { return converted(words("true", "on", "false", "off"), keys...) }

// unlimited returns a function that replaces 0 and negative numbers, which mean no limit in Mosquitto.
func unlimited(as string) func(string) string {
	return func(value string) string {
		if value == "0" || strings.HasPrefix(value, "-") {
			return as
		}
		return value
	}
}

// inflight converts max_inflight_messages, with which Mosquitto limits all versions of MQTT in both directions.
func inflight(value string) []Setting {
	return append(converted(unlimited("0"), "max_inflight_messages")(value),
		converted(unlimited("65535"), "receive_max_client", "receive_max_broker")(value)...)
}

// proxyProtocol converts enable_proxy_protocol. Mosquitto takes no user name from the header by default.
func proxyProtocol(string) []Setting {
	return []Setting{{Key: "proxy_protocol", Value: "on"}, {Key: "proxy_protocol_use_cn_as_username", Value: "off"}}
}

// protocolVersions converts accept_protocol_versions. LuneMQ has separate numbers for bridges.
func protocolVersions(value string) string {
	var list []string
	value, _, _ = strings.Cut(value, "#")
	for v := range strings.FieldsSeq(strings.ReplaceAll(value, ",", " ")) {
		list = append(list, words("3", "3,131", "4", "4,132")(v))
	}
	return strings.Join(list, ",")
}

// tlsVersions converts the minimum version of TLS to a list.
var tlsVersions = words("tlsv1.2", "tlsv1.2,tlsv1.3", "tlsv1.1", "tlsv1.1,tlsv1.2,tlsv1.3")

// expiry converts a duration. A month has 30 days in Mosquitto and 28 in lunemq.conf.
func expiry(value string) string {
	for unit, days := range map[string]int{"m": 30, "y": 365} {
		if number, is := strings.CutSuffix(value, unit); is {
			if n, err := strconv.Atoi(number); err == nil {
				return fmt.Sprintf("%dd", n*days)
			}
		}
	}
	return value
}

// milliseconds converts a number of seconds.
func milliseconds(value string) string {
	n, _ := strconv.Atoi(value)
	return strconv.Itoa(1000 * n)
}

// bridgeKeepAlive converts keepalive_interval, which Mosquitto raises to 5 seconds.
func bridgeKeepAlive(value string) string {
	n, _ := strconv.Atoi(value)
	return strconv.Itoa(max(n, 5))
}

// longestDelay converts restart_timeout, which is a constant delay or "BASE CAP [STABLE]".
func longestDelay(value string) string {
	value, _, _ = strings.Cut(value, "#")
	longest := 1
	for i, f := range strings.Fields(value) {
		if n, _ := strconv.Atoi(f); i < 2 {
			longest = max(longest, n)
		}
	}
	return strconv.Itoa(longest)
}
