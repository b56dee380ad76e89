// Package backoff slows down the guessing of passwords and API keys.
//
// It counts failures by address and by user name, and remembers which secrets
// were right. It knows neither connections nor requests: callers wait for their
// turn before they check a secret, and report the result. Refusals
// lets them repeat a recent refusal without checking the secret again.
//
// Spec: MQTT 5.0 §5.4.1, §5.4.5 (detecting abnormal behaviours).
// Read first: logins.go.
package backoff
