// Command go-client is the benchmarks' load generator. It takes a load's settings as one JSON
// argument, runs the load, and prints its measurements as JSON. In a throughput load, each worker
// sends its next request when the last one completes, and any failed request ends the program.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

var order struct {
	Load, Token                 string
	User, Password              string
	Endpoints                   []string
	InFlight, ValueBytes, Keys  int
	KeysPerDirectory, LeaderPid int
	Pids                        []int
	WarmUpSeconds, Seconds      float64
	PerSecond                   float64
}

const watches, pageKeys, batchKeys = 1000, 500, 128

var ctx = context.Background()

// An operation is what each worker repeats.
type operation func(worker int)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func prefix() string { return fmt.Sprintf("bench/%d/", order.ValueBytes) }
func anyKey() string { return key(rand.IntN(order.Keys)) }

func key(n int) string {
	if order.KeysPerDirectory > 0 {
		// The large-store test expects its keys in this format.
		return fmt.Sprintf("data/%d/%09d", n/order.KeysPerDirectory, n)
	}
	return fmt.Sprintf("%s%06d", prefix(), n)
}

// fill divides the keys among the workers.
func fill(write func(n int)) operation {
	return func(worker int) {
		for n := worker; n < order.Keys; n += order.InFlight {
			write(n)
		}
	}
}

func overGRPC(load, value string) operation {
	client := must(etcd.New(etcd.Config{Endpoints: order.Endpoints, Token: order.Token}))
	switch load {
	case "fill":
		return fill(func(n int) { must(client.Put(ctx, key(n), value)) })
	case "fill-batches":
		return fillBatches(client, value)
	case "delete":
		return func(int) { deletePrefix(client) }
	case "put":
		return func(int) { must(client.Put(ctx, anyKey(), value)) }
	case "get":
		return func(int) { _ = must(client.Get(ctx, anyKey())).Kvs[0] }
	case "update":
		return update(client, value)
	case "batch":
		return func(int) { batch(client, value, rand.IntN(order.Keys), batchKeys) }
	case "list":
		return func(int) {
			// A put before each list gives it a new revision, as in a store that is in use.
			must(client.Put(ctx, anyKey(), value))
			list(client)
		}
	case "stream":
		return func(int) {
			must(client.Put(ctx, anyKey(), value))
			stream(client)
		}
	case "watch":
		return watch(client, value)
	}
	panic("unknown load " + load)
}

// update writes a key if it's unchanged and reads it otherwise, as Kubernetes does.
func update(client *etcd.Client, value string) operation {
	revisions := make([]int64, order.InFlight)
	return func(worker int) {
		own := key(worker)
		unchanged := etcd.Compare(etcd.ModRevision(own), "=", revisions[worker])
		txn := client.Txn(ctx).If(unchanged).Then(etcd.OpPut(own, value)).Else(etcd.OpGet(own))
		result := must(txn.Commit())
		revisions[worker] = result.Header.Revision
		if !result.Succeeded {
			revisions[worker] = result.Responses[0].GetResponseRange().Kvs[0].ModRevision
		}
	}
}

// fillBatches writes every key once, in ascending order, with many puts in each transaction.
func fillBatches(client *etcd.Client, value string) operation {
	var taken atomic.Int64
	next := func() int { return int(taken.Add(batchKeys)) - batchKeys }
	return func(int) {
		for first := next(); first < order.Keys; first = next() {
			batch(client, value, first, min(batchKeys, order.Keys-first))
		}
	}
}

func batch(client *etcd.Client, value string, first, count int) {
	puts := make([]etcd.Op, count)
	for i := range puts {
		puts[i] = etcd.OpPut(key((first+i)%order.Keys), value)
	}
	must(client.Txn(ctx).Then(puts...).Commit())
}

func list(client *etcd.Client) {
	end, revision := etcd.WithRange(etcd.GetPrefixRangeEnd(prefix())), int64(0)
	for from, read := prefix(), 0; read < order.Keys; {
		page := must(client.Get(ctx, from, end, etcd.WithLimit(pageKeys), etcd.WithRev(revision)))
		if read == 0 {
			revision = page.Header.Revision
		}
		from, read = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", read+len(page.Kvs)
	}
}

// stream reads all keys with one RangeStream call, as Kubernetes 1.37 fills its caches.
func stream(client *etcd.Client) {
	read := 0
	for chunk := range must(client.GetStream(ctx, prefix(), etcd.WithPrefix())) {
		check(chunk.Err())
		read += len(chunk.Kvs)
	}
	if read != order.Keys {
		log.Fatalf("a stream had %d of %d keys", read, order.Keys)
	}
}

// watch writes a key and waits until every watch has the event.
func watch(client *etcd.Client, value string) operation {
	channels := make([]etcd.WatchChan, watches)
	for i := range channels {
		channels[i] = client.Watch(ctx, key(0))
	}
	return func(int) {
		must(client.Put(ctx, key(0), value))
		for _, channel := range channels {
			_ = (<-channel).Events[0]
		}
	}
}

func send(method, url, body string) {
	request := must(http.NewRequest(method, url, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+order.Token)
	resp := must(http.DefaultClient.Do(request))
	if resp.StatusCode >= 300 {
		log.Fatalf("%s %s: %s", method, url, must(io.ReadAll(resp.Body)))
	}
	must(io.Copy(io.Discard, resp.Body))
	check(resp.Body.Close())
}

func overHTTP(load, value string) operation {
	if load == "get" {
		value = ""
	}
	return func(worker int) {
		endpoint := order.Endpoints[worker%len(order.Endpoints)]
		send(strings.ToUpper(load), "http://"+endpoint+"/v1/kv/"+anyKey(), value)
	}
}

func throughAPIServer(load, value string) operation {
	label := fmt.Sprint(os.Getpid())
	create := func(namespace string) {
		const object = `{"metadata":{"name":"%x","labels":{"run":%q}},"data":{"text":%q}}`
		url := order.Endpoints[0] + "/api/v1/namespaces/" + namespace + "/configmaps"
		send("POST", url, fmt.Sprintf(object, rand.Uint64(), label, value))
	}
	switch load {
	case "fill":
		return fill(func(int) { create("kube-public") })
	case "create":
		return func(int) { create("default") }
	}
	panic("unknown load " + load)
}

// repeat runs the operation at least once in each worker, and returns the sorted latencies in ms.
func repeat(run operation, seconds float64) []float64 {
	start, latencies := time.Now(), make([][]float64, order.InFlight)
	var workers sync.WaitGroup
	for worker := range latencies {
		workers.Go(func() {
			for len(latencies[worker]) == 0 || time.Since(start).Seconds() < seconds {
				sent := time.Now()
				run(worker)
				latencies[worker] = append(latencies[worker], time.Since(sent).Seconds()*1000)
			}
		})
	}
	workers.Wait()
	return slices.Sorted(slices.Values(slices.Concat(latencies...)))
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &order))
	http.DefaultClient.Transport = &http.Transport{MaxIdleConnsPerHost: order.InFlight}
	api, load, _ := strings.Cut(order.Load, " ")
	if run, found := map[string]func(string){
		"contend":  contend,
		"failover": func(string) { failover() },
		"flood":    flood,
		"idle":     func(string) { idle() },
		"quiet":    func(string) { quiet() },
		"steady":   func(string) { steady() },
		"users":    func(string) { enableUsers() },
	}[api]; found {
		run(load)
		return
	}
	run := map[string]func(load, value string) operation{
		"grpc": overGRPC, "http": overHTTP, "kubernetes": throughAPIServer,
	}[api](load, strings.Repeat("v", order.ValueBytes))
	unmeasured := 0
	if order.WarmUpSeconds > 0 {
		unmeasured = len(repeat(run, order.WarmUpSeconds))
	}
	// Leave out the load's setup: opening 1,000 watches costs more than a round of their events.
	before := cpuMicros()
	start := time.Now()
	latencies := repeat(run, order.Seconds)
	elapsed := time.Since(start)
	var used syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations":          unmeasured + len(latencies),
		"perSecond":           float64(len(latencies)) / elapsed.Seconds(),
		"cpuMicros":           (cpuMicros() - before) / float64(len(latencies)),
		"p50":                 latencies[len(latencies)/2],
		"p99":                 latencies[len(latencies)*99/100],
		"generatorCpuSeconds": time.Duration(used.Utime.Nano() + used.Stime.Nano()).Seconds(),
	}))
}

// deletePrefix deletes all keys. etcd gives up on a request after 7 s, but still applies it. Then
// the delete ends with the first linearizable read that succeeds.
func deletePrefix(client *etcd.Client) {
	_, err := client.Delete(ctx, prefix(), etcd.WithPrefix())
	for err != nil && err.Error() == "etcdserver: request timed out" {
		var read *etcd.GetResponse
		if read, err = client.Get(ctx, key(0)); err == nil && read.Count > 0 {
			err = fmt.Errorf("the delete timed out, and wasn't applied")
		}
	}
	check(err)
}
