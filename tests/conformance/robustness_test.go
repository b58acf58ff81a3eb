// Package robustness runs etcd's robustness tests against KVCluster. STORES is the URL of the
// server that creates stores, injects faults, and returns the applied commands.
package robustness

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
)

// calm is how long traffic runs undisturbed before a fault, and after it.
const calm = 2 * time.Second

// load is the traffic that clients send. It's light, because the whole test shares one machine.
var load = traffic.Profile{
	KeyValue:   &traffic.KeyValueMedium,
	Watch:      &traffic.WatchDefault,
	Compaction: &traffic.CompactionDefault,
}

var workloads = []struct {
	name    string
	traffic traffic.Traffic
}{
	{"etcd", traffic.EtcdPutDeleteLease},
	{"kubernetes", traffic.Kubernetes},
}

var faults = []string{"kill", "pause", "cutOff", "killAll"}

func TestRobustness(t *testing.T) { runAll(t, 1) }

// TestMovingShards runs them on three shards that are cut at random keys and keep moving.
func TestMovingShards(t *testing.T) {
	// With shards, raise the timeout and lower the load: writes wait for moves, and more nodes run.
	timeout, keyValue := traffic.RequestTimeout, load.KeyValue
	defer func() { traffic.RequestTimeout, load.KeyValue = timeout, keyValue }()
	traffic.RequestTimeout, load.KeyValue = time.Second, &traffic.KeyValueVeryLow
	runAll(t, 3)
}

func runAll(t *testing.T, shards int) {
	for _, workload := range workloads {
		for _, fault := range faults {
			t.Run(workload.name+"/"+fault, func(t *testing.T) {
				run(t, workload.traffic, scenario{shards, fault})
			})
		}
	}
}

type scenario struct {
	shards int
	fault  string
}

// ask sends a request to the server that provides the stores, and decodes the response into result.
func ask(path string, result any) error {
	resp, err := http.Get(os.Getenv("STORES") + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, body)
	}
	return json.Unmarshal(body, result)
}

// member holds what the traffic generator needs to know about a node.
type member struct {
	e2e.EtcdProcess
	endpoint string
}

func (m member) EndpointsGRPC() []string { return []string{m.endpoint} }

func run(t *testing.T, workload traffic.Traffic, s scenario) {
	var store struct {
		Endpoints []string
		Token     string
	}
	if err := ask(fmt.Sprintf("/new/%d", s.shards), &store); err != nil {
		t.Fatal(err)
	}
	t.Setenv("STORE_TOKEN", store.Token)
	cluster := &e2e.EtcdProcessCluster{}
	for _, endpoint := range store.Endpoints {
		cluster.Procs = append(cluster.Procs, member{endpoint: endpoint})
	}
	reports := simulate(t, cluster, workload, s.fault)
	var end struct {
		Applied   []model.EtcdRequest
		Revisions ranks
		Moves     int
	}
	if err := ask("/end", &end); err != nil {
		t.Fatal(err)
	}
	if s.shards > 1 {
		end.Revisions.renumber(reports)
	}
	config := validate.Config{ExpectRevisionUnique: workload.ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(zap.NewNop(), config, reports, end.Applied, 5*time.Minute)
	if err := result.Error(); err != nil {
		t.Error(err)
		save(t, reports)
	}
	requests := 0
	for _, one := range reports {
		requests += len(one.KeyValue)
	}
	t.Logf("%d requests, %d applied commands, %d moves", requests, len(end.Applied), end.Moves)
}

// simulate has clients write, read and watch during a fault. It returns what they observed.
func simulate(t *testing.T, cluster *e2e.EtcdProcessCluster, workload traffic.Traffic, fault string) []report.ClientReport {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	start, ids := time.Now(), identity.NewIDProvider()
	clients, watchers := client.NewSet(ids, start), client.NewSet(ids, start)
	defer clients.Close()
	defer watchers.Close()
	injected, lastRevision := make(chan report.FailpointInjection, 1), make(chan int64, 1)
	group := errgroup.Group{}
	group.Go(func() error {
		defer close(injected)
		time.Sleep(calm)
		injection := report.FailpointInjection{Name: fault, Start: time.Since(start)}
		err := ask("/fault/"+fault, &struct{}{})
		if err != nil {
			cancel()
			return err
		}
		injection.End = time.Since(start)
		time.Sleep(calm)
		injected <- injection
		return nil
	})
	group.Go(func() error {
		defer close(lastRevision)
		reports := traffic.SimulateTraffic(ctx, t, zap.NewNop(), cluster, load, workload, injected, clients)
		lastRevision <- finalRevision(reports)
		return nil
	})
	group.Go(func() error {
		return client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg:              zap.NewNop(),
			Endpoints:       cluster.EndpointsGRPC(),
			MaxRevisionChan: lastRevision,
			ClientSet:       watchers,
		})
	})
	if err := group.Wait(); err != nil {
		t.Error(err)
	}
	return slices.Concat(clients.Reports(), watchers.Reports())
}

// finalRevision returns the revision of the last put that the test's clients sent.
func finalRevision(reports []report.ClientReport) (revision int64) {
	var latest int64
	for _, one := range reports {
		for _, operation := range one.KeyValue {
			if operation.Call > latest {
				latest = operation.Call
				revision = operation.Output.(model.MaybeEtcdResponse).Revision
			}
		}
	}
	return revision
}

// save writes the clients' reports to disk, for debugging a failure.
func save(t *testing.T, reports []report.ClientReport) {
	directory := filepath.Join(os.Getenv("RESULTS"), t.Name())
	kept, err := report.NewTestReport(zap.NewNop(), directory, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	kept.SetClientReports(reports)
	if err := kept.SaveEtcdData(); err != nil {
		t.Error(err)
	}
}
