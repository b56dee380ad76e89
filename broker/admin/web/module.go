package web

import (
	"net/http"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// Mode is the authentication of a module.
type Mode string

// Modes, with their names in http_module.NAME.auth.mode.
const (
	NoAuth Mode = "noauth"
	APIKey Mode = "apikey" // requires a key that has the module as scope
	// UnlessTenants is NoAuth, but APIKey in a broker with tenants. That includes requests from this machine, which a proxy may have relayed.
	// It has no name in the configuration: it is the default of the modules that show the whole broker.
	UnlessTenants Mode = "unless-tenants"
)

// Modules has the modules that a listener serves, with their modes. Other modules get 404. The
// names are the scopes of API keys: status, mgmt, metrics, health, api2, httppub.
type Modules map[string]Mode

// DefaultModules returns the modules of a listener without http_modules.
func DefaultModules() Modules {
	return Modules{"metrics": UnlessTenants, "mgmt": APIKey, "status": UnlessTenants, "health": NoAuth, "api2": APIKey}
}

// moduleNames maps the names in http_modules, without the prefix "vmq_", to modules.
var moduleNames = map[string]string{
	"metrics_http": "metrics", "http_mgmt_api": "mgmt", "mgmt_api": "mgmt", "status_http": "status",
	"health_http": "health", "http_v2_api": "api2", "v2_api": "api2", "http_pub": "httppub", "pub": "httppub",
	"web_ui": "mgmt", // the dashboard belongs to mgmt
}

// ModuleByName returns the module for a name in http_modules. The name can be that of VerneMQ
// ("vmq_http_mgmt_api") or the module itself ("mgmt").
func ModuleByName(name string) (module string, ok bool) {
	short := strings.TrimPrefix(name, "vmq_")
	if m, ok := moduleNames[short]; ok {
		return m, true
	}
	for _, m := range moduleNames {
		if m == name {
			return m, true
		}
	}
	return "", false
}

// notServed returns the handler for a module that the listener does not serve.
func notServed(module string) http.Handler {
	key := module
	for name, m := range moduleNames {
		if m == module && strings.Contains(name, "http") { // the form for http_modules
			key = name
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		Answer(w, r, http.StatusNotFound, admin.Alert{"this listener does not serve the module " + key + ": it is not in http_modules"})
	})
}

// DefaultMode returns the mode of a module without a configured mode: that of DefaultModules, otherwise apikey.
func DefaultMode(module string) Mode {
	if m, ok := DefaultModules()[module]; ok {
		return m
	}
	return APIKey
}
