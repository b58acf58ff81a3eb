// Package testserver replaces the package that starts etcd for the storage tests of Kubernetes. The
// tests get a KVCluster store instead.
package testserver

import (
	"encoding/json"
	"net/http"
	"os"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// NewTestConfig returns an etcd configuration that tests may change. KVCluster ignores it.
func NewTestConfig(_ testing.TB) *embed.Config {
	return embed.NewConfig()
}

// RunEtcd connects to a new store, which ends with the test.
func RunEtcd(t testing.TB, _ *embed.Config) *kubernetes.Client {
	t.Helper()
	stores := os.Getenv("NEW_STORES")
	resp, err := http.Get(stores)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var store struct {
		Endpoints []string
		Token     string
	}
	if err := json.NewDecoder(resp.Body).Decode(&store); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { http.Post(stores+store.Endpoints[0], "", nil) })
	config := clientv3.Config{
		Endpoints:   store.Endpoints,
		Token:       store.Token,
		DialTimeout: 10 * time.Second,
	}
	if os.Getenv("HAS_GAPS") == "true" {
		config.DialOptions = rankOptions(t, config)
	}
	client, err := kubernetes.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	recorder := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV = storagetesting.NewKVRecorder(client.KV, recorder)
	client.Kubernetes = recorder
	return client
}
