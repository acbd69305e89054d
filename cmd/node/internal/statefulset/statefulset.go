// Package statefulset reads a Kubernetes StatefulSet from inside one of its pods, and delays that pod's termination
// while the cluster needs its node.
//
// It makes only a few GET requests, so it does without client-go, which would double the size of the binary.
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
	"slices"
	"strings"
	"time"

	"holdfast/cluster"
)

// Account is where Kubernetes mounts a pod's service account.
const Account = "/var/run/secrets/kubernetes.io/serviceaccount"

// Set is a StatefulSet in the pod's namespace.
type Set struct{ server, namespace, name, account string }

// Open returns the StatefulSet with the given name, without making a request. It finds the API server in the
// environment, and the namespace in account, the service account's directory.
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

// OfPod returns the StatefulSet of the pod that this process runs in. id is the node's id, which must be the pod's
// name.
func OfPod(id string) (Set, error) {
	name, _, ok := cluster.SplitOrdinal(id)
	if !ok {
		return Set{}, fmt.Errorf("id %q is no pod name of a StatefulSet, such as holdfast-0", id)
	}
	return Open(name, Account)
}

// Replicas returns the StatefulSet's desired number of pods, spec.replicas.
func (s Set) Replicas(ctx context.Context) (int, error) {
	scale, _, err := s.scale(ctx)
	return scale.Spec.Replicas, err
}

// Pod is a pod of a StatefulSet, with the state of its deletion.
type Pod struct {
	Name     string
	Deadline time.Time     // when Kubernetes will kill the pod; zero unless the pod was deleted
	Grace    time.Duration // the grace period, from the pod's deletion to Deadline
	Ready    bool          // the pod passes its readiness probe
	Missing  bool          // the pod does not exist
}

func (p Pod) isDeleted() bool { return !p.Deadline.IsZero() }

// errNoAccount means that the API server does not know the pod's service account. An uninstall and the deletion of the
// namespace both remove the account, whereas a missing role or a policy only leads to the status 403.
var errNoAccount = errors.New("the service account is unknown")

// Pods returns the pods whose ordinals are below the replica count, or none if the StatefulSet does not exist.
func (s Set) Pods(ctx context.Context) (pods []Pod, err error) {
	scale, status, err := s.scale(ctx)
	if status == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for ordinal := range scale.Spec.Replicas { // get each pod by name, because the permission to list cannot be limited to these pods
		name := fmt.Sprintf("%s-%d", s.name, ordinal)
		pod, status, err := s.get(ctx, "Pod", "/api/v1/namespaces/"+s.namespace+"/pods/"+name)
		missing := status == http.StatusNotFound
		if err != nil && !missing {
			return nil, err
		}
		pods = append(pods, Pod{
			Name: name, Deadline: pod.Metadata.DeletionTimestamp, Grace: time.Duration(pod.Metadata.DeletionGracePeriodSeconds) * time.Second,
			Ready: slices.Contains(pod.Status.Conditions, condition{"Ready", "True"}), Missing: missing,
		})
	}
	return pods, nil
}

type condition struct{ Type, Status string }

// object has the fields that this package needs from the Kubernetes API's Scale, Pod and error responses.
type object struct {
	Kind, Message string
	Spec          struct{ Replicas int } // the API omits replicas if it is 0
	Metadata      struct {
		DeletionTimestamp          time.Time
		DeletionGracePeriodSeconds int
	}
	Status struct{ Conditions []condition } // an error response has a string here, so decoding it fails but keeps Message
}

func (s Set) scale(ctx context.Context) (scale object, status int, err error) {
	return s.get(ctx, "Scale", "/apis/apps/v1/namespaces/"+s.namespace+"/statefulsets/"+s.name+"/scale")
}

// get fetches the API object at path, which must be of the given kind. status is the HTTP status, or 0 without a
// response. get rereads the token and the CA each time, because Kubernetes rotates them.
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
	case response.StatusCode == http.StatusUnauthorized:
		return object{}, response.StatusCode, fmt.Errorf("GET %s: %s: %w", url, response.Status, errNoAccount)
	case response.StatusCode != http.StatusOK:
		return object{}, response.StatusCode, fmt.Errorf("GET %s: %s: %s", url, response.Status, answer.Message)
	case err != nil || answer.Kind != kind:
		return object{}, response.StatusCode, fmt.Errorf("GET %s: the answer is no %s object", url, kind)
	}
	return answer, response.StatusCode, nil
}
