// Package statefulset reads the replica count of a Kubernetes StatefulSet from inside one of its pods.
//
// It makes one GET request, for which client-go would double the size of the program.
package statefulset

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
	"os"
	"path/filepath"
	"strings"
)

// Account is where Kubernetes mounts a pod's service account.
const Account = "/var/run/secrets/kubernetes.io/serviceaccount"

// Set is a StatefulSet in the pod's namespace.
type Set struct{ url, account string }

// Open finds the API server and the service account, without a request.
func Open(name, account string) (Set, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return Set{}, errors.New("not in a Kubernetes pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
	if err != nil {
		return Set{}, fmt.Errorf("the pod has no service account token: %w", err)
	}
	url := fmt.Sprintf("https://%s/apis/apps/v1/namespaces/%s/statefulsets/%s/scale", net.JoinHostPort(host, port), strings.TrimSpace(string(namespace)), name)
	return Set{url, account}, nil
}

// Replicas returns spec.replicas. It rereads the token and the CA, which Kubernetes rotates.
func (s Set) Replicas(ctx context.Context) (int, error) {
	token, tokenErr := os.ReadFile(filepath.Join(s.account, "token"))
	ca, caErr := os.ReadFile(filepath.Join(s.account, "ca.crt"))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
	if err = errors.Join(tokenErr, caErr, err); err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, fmt.Errorf("GET %s: %w", s.url, err)
	}
	defer response.Body.Close()
	var answer struct {
		Kind, Message string
		Spec          struct{ Replicas int } // omitted if 0
	}
	err = json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&answer)
	switch {
	case response.StatusCode != http.StatusOK:
		return 0, fmt.Errorf("GET %s: %s: %s", s.url, response.Status, answer.Message)
	case err != nil || answer.Kind != "Scale":
		return 0, fmt.Errorf("GET %s: the answer is no Scale object", s.url)
	}
	return answer.Spec.Replicas, nil
}
