// Package statefulset reads a Kubernetes StatefulSet from inside one of its pods, and holds that pod while the cluster needs it.
//
// It makes only GET requests, for which client-go would double the size of the program.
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
	"time"

	"holdfast/cluster"
)

// Account is where Kubernetes mounts a pod's service account.
const Account = "/var/run/secrets/kubernetes.io/serviceaccount"

// Set is a StatefulSet in the pod's namespace.
type Set struct{ server, namespace, name, account string }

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
	return Set{"https://" + net.JoinHostPort(host, port), strings.TrimSpace(string(namespace)), name, account}, nil
}

// OfPod opens the set of the pod that this process runs in, given the id of its node.
func OfPod(id string) (Set, error) {
	name, _, ok := cluster.SplitOrdinal(id)
	if !ok {
		return Set{}, fmt.Errorf("id %q is no pod name of a StatefulSet, such as holdfast-0", id)
	}
	return Open(name, Account)
}

// Replicas returns spec.replicas.
func (s Set) Replicas(ctx context.Context) (int, error) {
	scale, _, err := s.scale(ctx)
	return scale.Spec.Replicas, err
}

// Pod is a pod of the set.
type Pod struct {
	Name     string
	Deadline time.Time     // when Kubernetes kills it; zero unless it was deleted
	Grace    time.Duration // from its deletion to the deadline
}

func (p Pod) isDeleted() bool { return !p.Deadline.IsZero() }

// Pods returns the existing pods that the replica count has room for. It returns none after an uninstall, which may remove the
// account or its rights before the set.
func (s Set) Pods(ctx context.Context) (pods []Pod, err error) {
	scale, status, err := s.scale(ctx)
	if status == http.StatusNotFound || status == http.StatusUnauthorized || status == http.StatusForbidden {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for ordinal := range scale.Spec.Replicas { // one by one, because the right to list cannot be limited to these pods
		name := fmt.Sprintf("%s-%d", s.name, ordinal)
		pod, status, err := s.get(ctx, "Pod", "/api/v1/namespaces/"+s.namespace+"/pods/"+name)
		if status == http.StatusNotFound {
			continue
		}
		if err != nil {
			return nil, err
		}
		pods = append(pods, Pod{name, pod.Metadata.DeletionTimestamp, time.Duration(pod.Metadata.DeletionGracePeriodSeconds) * time.Second})
	}
	return pods, nil
}

// object has the fields of a Scale, a Pod and a refusal that matter here.
type object struct {
	Kind, Message string
	Spec          struct{ Replicas int } // omitted if 0
	Metadata      struct {
		DeletionTimestamp          time.Time
		DeletionGracePeriodSeconds int
	}
}

func (s Set) scale(ctx context.Context) (scale object, status int, err error) {
	return s.get(ctx, "Scale", "/apis/apps/v1/namespaces/"+s.namespace+"/statefulsets/"+s.name+"/scale")
}

// get returns an object of a kind, and the HTTP status if there is one. It rereads the token and the CA, which Kubernetes rotates.
func (s Set) get(ctx context.Context, kind, path string) (answer object, status int, err error) {
	url := s.server + path
	token, tokenErr := os.ReadFile(filepath.Join(s.account, "token"))
	ca, caErr := os.ReadFile(filepath.Join(s.account, "ca.crt"))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err := errors.Join(tokenErr, caErr, err); err != nil {
		return object{}, 0, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return object{}, 0, fmt.Errorf("GET %s: %w", url, err)
	}
	defer response.Body.Close()
	err = json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&answer)
	switch {
	case response.StatusCode != http.StatusOK:
		return object{}, response.StatusCode, fmt.Errorf("GET %s: %s: %s", url, response.Status, answer.Message)
	case err != nil || answer.Kind != kind:
		return object{}, response.StatusCode, fmt.Errorf("GET %s: the answer is no %s object", url, kind)
	}
	return answer, response.StatusCode, nil
}
