// Command go-client runs one load in a closed loop and prints its rate and latency as JSON.
// Its only argument is the order, also JSON. Any failed request ends it.
package main

import (
	"bufio"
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
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

var order struct {
	Load, Token                string
	User, Password             string
	Endpoints                  []string
	InFlight, ValueBytes, Keys int
	WarmUpSeconds, Seconds     float64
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

func prefix() string   { return fmt.Sprintf("bench/%d/", order.ValueBytes) }
func key(n int) string { return fmt.Sprintf("%s%06d", prefix(), n) }
func anyKey() string   { return key(rand.IntN(order.Keys)) }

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
	case "put":
		return func(int) { must(client.Put(ctx, anyKey(), value)) }
	case "get":
		return func(int) { _ = must(client.Get(ctx, anyKey())).Kvs[0] }
	case "update":
		return update(client, value)
	case "batch":
		return func(int) { batch(client, value) }
	case "list":
		return func(int) {
			// Each list has its own revision, as in a store that is in use.
			must(client.Put(ctx, anyKey(), value))
			list(client)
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

func batch(client *etcd.Client, value string) {
	first, puts := rand.IntN(order.Keys), make([]etcd.Op, batchKeys)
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

func open(method, url, body string) io.ReadCloser {
	request := must(http.NewRequest(method, url, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+order.Token)
	resp := must(http.DefaultClient.Do(request))
	if resp.StatusCode >= 300 {
		log.Fatalf("%s %s: %s", method, url, must(io.ReadAll(resp.Body)))
	}
	return resp.Body
}

func send(method, url, body string) {
	resp := open(method, url, body)
	must(io.Copy(io.Discard, resp))
	check(resp.Close())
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
	url := func(namespace string) string {
		return order.Endpoints[0] + "/api/v1/namespaces/" + namespace + "/configmaps"
	}
	label := fmt.Sprint(os.Getpid())
	create := func(namespace string) {
		const object = `{"metadata":{"name":"%x","labels":{"run":%q}},"data":{"text":%q}}`
		send("POST", url(namespace), fmt.Sprintf(object, rand.Uint64(), label, value))
	}
	switch load {
	case "fill":
		return fill(func(int) { create("kube-public") })
	case "list":
		return func(int) { send("GET", url("kube-public"), "") }
	case "create":
		return func(int) { create("default") }
	case "watch":
		events := bufio.NewReader(open("GET", url("default")+"?watch=1&labelSelector=run="+label, ""))
		return func(int) {
			create("default")
			must(events.ReadBytes('\n'))
		}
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
		"contend": contend,
		"flood":   flood,
		"quiet":   func(string) { quiet() },
		"users":   func(string) { enableUsers() },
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
	start := time.Now()
	latencies := repeat(run, order.Seconds)
	var used syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations":          unmeasured + len(latencies),
		"perSecond":           float64(len(latencies)) / time.Since(start).Seconds(),
		"p50":                 latencies[len(latencies)/2],
		"p99":                 latencies[len(latencies)*99/100],
		"generatorCpuSeconds": time.Duration(used.Utime.Nano() + used.Stime.Nano()).Seconds(),
	}))
}
