// Package integration replaces the package that starts etcd for etcd's tests of its client recipes.
// Tests that harm members get as many as they request. The others get three endpoints.
package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

type ClusterConfig struct {
	Size int
	// UseBridge is set by the tests that stop members or drop their connections.
	UseBridge bool
}

type Cluster struct {
	Endpoints []string
	Token     string
	Members   []*Member
	clients   []*clientv3.Client
}

// Member is a node, or one node of each shard.
type Member struct {
	GRPCURL     string
	cluster     *Cluster
	number      int
	connections sync.Map
	isHidden    atomic.Bool
}

func (m *Member) inflict(fault string) {
	m.cluster.post(fmt.Sprintf("/%s/%d", fault, m.number))
}

func (m *Member) Stop(testing.TB)                         { m.inflict("stop") }
func (m *Member) Restart(testing.TB) error                { m.inflict("restart"); return nil }
func (m *Member) WaitStarted(testing.TB)                  {}
func (m *Member) InjectPartition(testing.TB, ...*Member)  { m.inflict("isolate") }
func (m *Member) RecoverPartition(testing.TB, ...*Member) { m.inflict("heal") }
func (m *Member) Bridge() *Member                         { return m }

// Hide cuts a member off from its peers and its clients. Unlike a stopped one, it needs no quorum
// to serve serializable reads again.
func (m *Member) Hide(testing.TB) {
	m.isHidden.Store(true)
	m.DropConnections()
	m.inflict("isolate")
}

// Reveal lets clients connect to a hidden member. It stays cut off from its peers.
func (m *Member) Reveal(testing.TB) error { m.isHidden.Store(false); return nil }

func (m *Member) DropConnections() {
	for connection := range m.connections.Range {
		m.connections.Delete(connection)
		connection.(net.Conn).Close()
	}
}

func (m *Member) dial(ctx context.Context, address string) (net.Conn, error) {
	if m.isHidden.Load() {
		return nil, net.ErrClosed
	}
	connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		m.connections.Store(connection, nil)
	}
	return connection, err
}

// memberAt has each endpoint's member, for the clients that tests create themselves.
var memberAt sync.Map

func find(endpoint string) *Member {
	member, _ := memberAt.Load(endpoint)
	return member.(*Member)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Shared is the store of the tests and examples that don't ask for their own.
var Shared = sync.OnceValue(func() *Cluster { return NewCluster(nil, nil) })

func NewCluster(_ testing.TB, config *ClusterConfig) *Cluster {
	members := 0
	if config != nil && config.UseBridge {
		members = config.Size
	}
	resp := must(http.Get(fmt.Sprint(os.Getenv("NEW_STORES"), members)))
	defer resp.Body.Close()
	c := &Cluster{}
	must(c, json.NewDecoder(resp.Body).Decode(c))
	for node, endpoint := range c.Endpoints {
		c.Members = append(c.Members, &Member{GRPCURL: endpoint, cluster: c, number: node})
		memberAt.Store(endpoint, c.Members[node])
		c.clients = append(c.clients, c.connect(node))
	}
	return c
}

func (c *Cluster) connect(node int) *clientv3.Client {
	return must(NewClient(nil, clientv3.Config{Endpoints: c.Endpoints[node : node+1]}))
}

func (c *Cluster) post(path string) {
	must(http.Post(os.Getenv("NEW_STORES")+c.Endpoints[0]+path, "", nil)).Body.Close()
}

func (c *Cluster) WaitLeader(testing.TB) { c.Members[0].inflict("elect") }
func (c *Cluster) TakeClient(int)        {}

func (c *Cluster) Client(node int) *clientv3.Client { return c.clients[node] }
func (c *Cluster) RandClient() *clientv3.Client     { return c.clients[rand.N(len(c.clients))] }

func (c *Cluster) Terminate(t testing.TB) {
	CloseClients(t, c.clients)
	c.post("")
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
	if config.Username == "" {
		config.Token = find(config.Endpoints[0]).cluster.Token
	}
	config.DialOptions = []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return find(address).dial(ctx, address)
		}),
		// A process takes longer to restart than etcd's in-process members. Don't back off meanwhile.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: time.Second / 10, Multiplier: 1, MaxDelay: time.Second / 10},
			MinConnectTimeout: 20 * time.Second,
		}),
	}
	return clientv3.New(config)
}

// WaitClientV3 waits until a client can read again.
func WaitClientV3(t testing.TB, kv clientv3.KV) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		if _, err := kv.Get(ctx, "/"); err == nil {
			return
		}
	}
	t.Fatal("the client can't read")
}

func CloseClients(_ testing.TB, clients []*clientv3.Client) {
	for _, client := range clients {
		client.Close()
	}
}

type GRPCAPI struct{ Auth pb.AuthClient }

func ToGRPC(client *clientv3.Client) GRPCAPI {
	return GRPCAPI{Auth: pb.NewAuthClient(client.ActiveConnection())}
}

func BeforeTest(testing.TB) {}
