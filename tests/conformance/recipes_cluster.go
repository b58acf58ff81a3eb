// Package integration replaces the package that starts etcd for etcd's tests of its client recipes.
// The tests get a store of three nodes, whatever size they request.
package integration

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type ClusterConfig struct{ Size int }

type Cluster struct {
	Endpoints []string
	Token     string
	clients   []*clientv3.Client
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Shared is the store of the tests and examples that don't ask for their own.
var Shared = sync.OnceValue(func() *Cluster { return NewCluster(nil, nil) })

func NewCluster(testing.TB, *ClusterConfig) *Cluster {
	resp := must(http.Get(os.Getenv("NEW_STORES")))
	defer resp.Body.Close()
	c := &Cluster{}
	must(c, json.NewDecoder(resp.Body).Decode(c))
	for node := range c.Endpoints {
		c.clients = append(c.clients, c.connect(node))
	}
	return c
}

func (c *Cluster) connect(node int) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: c.Endpoints[node : node+1], Token: c.Token}))
}

func (c *Cluster) Client(node int) *clientv3.Client { return c.clients[node] }
func (c *Cluster) RandClient() *clientv3.Client     { return c.clients[rand.N(len(c.clients))] }

func (c *Cluster) Terminate(t testing.TB) {
	CloseClients(t, c.clients)
	must(http.Post(os.Getenv("NEW_STORES")+c.Endpoints[0], "", nil)).Body.Close()
}

func (c *Cluster) makeClients(nodes int, made *[]*clientv3.Client) func() *clientv3.Client {
	var mutex sync.Mutex
	return func() *clientv3.Client {
		mutex.Lock()
		defer mutex.Unlock()
		client := c.connect(len(*made) % nodes)
		*made = append(*made, client)
		return client
	}
}

func MakeSingleNodeClients(_ testing.TB, c *Cluster, made *[]*clientv3.Client) func() *clientv3.Client {
	return c.makeClients(1, made)
}

func MakeMultiNodeClients(_ testing.TB, c *Cluster, made *[]*clientv3.Client) func() *clientv3.Client {
	return c.makeClients(len(c.Endpoints), made)
}

func NewClient(_ testing.TB, config clientv3.Config) (*clientv3.Client, error) {
	return clientv3.New(config)
}

func CloseClients(_ testing.TB, clients []*clientv3.Client) {
	for _, client := range clients {
		client.Close()
	}
}

func BeforeTest(testing.TB) {}
