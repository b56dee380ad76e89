package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Credentials is the directory that Kubernetes mounts into each pod with a service account.
const Credentials = "/var/run/secrets/kubernetes.io/serviceaccount"

// Pod is a pod of a StatefulSet. Immutable.
type Pod struct {
	Set         string // name of the StatefulSet
	Number      int    // of the pod in the StatefulSet, from 0
	Server      string // HOST:PORT of the API server
	Credentials string // folder with the files ca.crt, namespace and token
}

// FromEnv returns the pod that an environment describes, which has the form of os.Environ. The variable POD_NAME has
// the name of the pod. Kubernetes sets those of the API server.
func FromEnv(env []string) (*Pod, error) {
	var name, host, port string
	for _, e := range env {
		switch key, value, _ := strings.Cut(e, "="); key {
		case "POD_NAME":
			name = value
		case "KUBERNETES_SERVICE_HOST":
			host = value
		case "KUBERNETES_SERVICE_PORT":
			port = value
		}
	}
	if host == "" || port == "" {
		return nil, errors.New("kubernetes: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: run this command in a pod")
	}
	i := strings.LastIndexByte(name, '-')
	number, err := strconv.Atoi(name[i+1:])
	if i <= 0 || err != nil {
		return nil, fmt.Errorf("kubernetes: POD_NAME is %q: set it to the name of the pod, such as lunemq-0", name)
	}
	return &Pod{Set: name[:i], Number: number, Server: net.JoinHostPort(host, port), Credentials: Credentials}, nil
}

// pause is the time between two attempts to reach the API server.
const pause = 500 * time.Millisecond

// errRefused is returned when the API server answers and does not have what was asked for.
var errRefused = errors.New("kubernetes")

// Reason is why a pod stops.
type Reason string

// The values of Reason.
const (
	Restarted Reason = "restarted" // another pod with its name and its disk follows
	Removed   Reason = "removed"   // the StatefulSet has been scaled down, and other pods remain
	Ended     Reason = "ended"     // all pods of the StatefulSet stop
)

// Reason returns why the pod stops. While the API server cannot be reached, it tries again until ctx
// ends.
func (p *Pod) Reason(ctx context.Context) (Reason, error) {
	for {
		size, err := p.size(ctx)
		switch {
		case err == nil && size == 0:
			return Ended, nil
		case err == nil && size <= p.Number:
			return Removed, nil
		case err == nil:
			return Restarted, nil
		case errors.Is(err, errRefused):
			return "", err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return "", err
		}
	}
}

// size returns the desired number of pods of the StatefulSet, 0 if it was deleted.
func (p *Pod) size(ctx context.Context) (int, error) {
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(p.Credentials, name)) // the API server refuses a request without them
		return strings.TrimSpace(string(text))
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(read("ca.crt")))
	path, err := url.JoinPath("https://"+p.Server, "apis/apps/v1/namespaces", read("namespace"), "statefulsets", p.Set, "scale")
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errRefused, err)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errRefused, err)
	}
	r.Header.Set("Authorization", "Bearer "+read("token"))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}
	defer transport.CloseIdleConnections() // a TLS handshake outlives its request
	answer, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		return 0, fmt.Errorf("kubernetes: cannot reach the API server: %w", err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	var scale struct {
		Spec struct {
			Replicas int `json:"replicas"`
		} `json:"spec"`
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("kubernetes: the API server: %w", err)
	case answer.StatusCode == http.StatusNotFound:
		return 0, nil
	case answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
		return 0, fmt.Errorf("%w: the API server responded with %s: unless the release was uninstalled, give the service account of the pod a role with the verb get for statefulsets/scale", errRefused, answer.Status)
	case answer.StatusCode != http.StatusOK:
		return 0, fmt.Errorf("kubernetes: the API server responded with %s", answer.Status)
	}
	if err := json.Unmarshal(text, &scale); err != nil {
		return 0, fmt.Errorf("%w: the API server: %w", errRefused, err)
	}
	return scale.Spec.Replicas, nil
}
