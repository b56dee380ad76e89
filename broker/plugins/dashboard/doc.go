// Package dashboard is the plugin that serves the dashboard for operators: nodes, metrics, sessions, queues, retained
// messages, scripts and traces. The page consists of static files in the binary. Its scripts run
// admin commands over HTTP with the operator's API key, so the handler needs no access to
// the broker. The plugin also provides the command alarm runbook.
//
//	assets/index.html   the frame
//	assets/app.js       choice of the view; login
//	assets/views.js     the routes and the entries of the menu
//	assets/form.js      forms and dialogs
//	assets/api.js       calls of commands
//	assets/*.js         one view, or one part of views, each
//	bundle/             CodeMirror, if make dashboard has built it
//
// Text from clients enters the page as text nodes only (dom.js). The Content-Security-Policy
// forbids everything else, and content of other servers.
//
// Read first: handler.go, then assets/app.js.
package dashboard
