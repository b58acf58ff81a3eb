package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const steadyPrefix = "steady/"

// steady runs the load of a Kubernetes cluster: order.PerSecond single updates, which don't wait for
// each other, with a watch on every member. Without a rate, it sends one update at a time.
func steady() {
	connect := func(endpoints ...string) *etcd.Client {
		return must(etcd.New(etcd.Config{Endpoints: endpoints, Token: order.Token}))
	}
	client := connect(order.Endpoints...)
	revisions := make([]atomic.Int64, order.Keys)
	for _, kv := range must(client.Get(ctx, steadyPrefix, etcd.WithPrefix(), etcd.WithKeysOnly())).Kvs {
		revisions[must(strconv.Atoi(string(kv.Key[len(steadyPrefix):])))].Store(kv.ModRevision)
	}
	var undelivered sync.WaitGroup
	for _, endpoint := range order.Endpoints {
		events := connect(endpoint).Watch(ctx, steadyPrefix,
			etcd.WithPrefix(), etcd.WithPrevKV(), etcd.WithCreatedNotify())
		<-events
		go checkEvents(events, &undelivered)
	}
	var sent atomic.Int64
	update := func(int) {
		n := int(sent.Add(1)) % order.Keys
		key, value := fmt.Sprintf("%s%06d", steadyPrefix, n), make([]byte, order.ValueBytes)
		binary.BigEndian.PutUint64(value, uint64(time.Now().UnixNano()))
		unchanged := etcd.Compare(etcd.ModRevision(key), "=", revisions[n].Load())
		undelivered.Add(len(order.Endpoints))
		txn := client.Txn(ctx).If(unchanged).Then(etcd.OpPut(key, string(value))).Else(etcd.OpGet(key))
		result := must(txn.Commit())
		if !result.Succeeded {
			log.Fatalf("%s was changed by another update: the store is too slow for this rate", key)
		}
		revisions[n].Store(result.Header.Revision)
	}
	run := repeat
	if order.PerSecond > 0 {
		run = pace
	}
	run(update, order.WarmUpSeconds)
	undelivered.Wait()
	before := cpuMicros()
	latencies := run(update, order.Seconds)
	undelivered.Wait()
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations": len(latencies),
		"perSecond":  float64(len(latencies)) / order.Seconds,
		"p50":        latencies[len(latencies)/2],
		"p99":        latencies[len(latencies)*99/100],
		"cpuMicros":  (cpuMicros() - before) / float64(len(latencies)),
	}))
}

// idle opens order.Keys watches that get no events, each on its own stream as an API server's are.
// It prints the members' CPU time for each second.
func idle() {
	client := must(etcd.New(etcd.Config{Endpoints: order.Endpoints, Token: order.Token}))
	for n := range order.Keys {
		<-etcd.NewWatcher(client).Watch(ctx, fmt.Sprintf("idle/%d/", n),
			etcd.WithPrefix(), etcd.WithProgressNotify(), etcd.WithCreatedNotify())
	}
	time.Sleep(time.Duration(order.WarmUpSeconds * float64(time.Second)))
	before := cpuMicros()
	time.Sleep(time.Duration(order.Seconds * float64(time.Second)))
	perSecond := (cpuMicros() - before) / order.Seconds
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"cpuMicros": perSecond}))
}

// pace starts order.PerSecond operations each second, and returns their sorted latencies in ms.
func pace(run operation, seconds float64) []float64 {
	start, latencies := time.Now(), make([]float64, int(order.PerSecond*seconds))
	var running sync.WaitGroup
	for n := range latencies {
		time.Sleep(time.Until(start.Add(time.Duration(float64(n) / order.PerSecond * 1e9))))
		running.Go(func() {
			sent := time.Now()
			run(0)
			latencies[n] = time.Since(sent).Seconds() * 1000
		})
	}
	running.Wait()
	slices.Sort(latencies)
	return latencies
}

// checkEvents ends the program if a watch skips a revision or reports a wrong previous value.
func checkEvents(events etcd.WatchChan, undelivered *sync.WaitGroup) {
	last, values := int64(0), map[string]string{}
	for response := range events {
		for _, event := range response.Events {
			key, revision := string(event.Kv.Key), event.Kv.ModRevision
			before, known := values[key]
			if last != 0 && revision != last+1 || known && before != string(event.PrevKv.Value[:8]) {
				log.Fatalf("a wrong event follows revision %d", last)
			}
			last, values[key] = revision, string(event.Kv.Value[:8])
			undelivered.Done()
		}
	}
	log.Fatal("a watch has ended")
}

// cpuMicros returns the CPU time of all members' threads, from the scheduler's exact counters.
func cpuMicros() (sum float64) {
	for _, pid := range order.Pids {
		for _, path := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))) {
			// A thread may have exited since it was listed.
			if stat, err := os.ReadFile(path); err == nil {
				sum += must(strconv.ParseFloat(strings.Fields(string(stat))[0], 64)) / 1000
			}
		}
	}
	return sum
}
