package main

import (
	"encoding/json"
	"os"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// together runs the task once in each worker, concurrently, and returns how many failed.
func together(workers int, task func(worker int) error) int64 {
	var failed atomic.Int64
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			if task(worker) != nil {
				failed.Add(1)
			}
		})
	}
	group.Wait()
	return failed.Load()
}

// A contest is a contention load. It returns its numbers of operations and failures.
type contest func() (operations, failed int64)

// mutex has all workers lock and unlock the same concurrency.Mutex for order.Seconds.
func mutex(client *etcd.Client) contest {
	sessions := make([]*concurrency.Session, order.InFlight)
	for i := range sessions {
		sessions[i] = must(concurrency.NewSession(client, concurrency.WithTTL(3600)))
	}
	return func() (int64, int64) {
		var taken atomic.Int64
		start := time.Now()
		failed := together(order.InFlight, func(worker int) error {
			lock := concurrency.NewMutex(sessions[worker], prefix()+"mutex")
			for first := true; first || time.Since(start).Seconds() < order.Seconds; first = false {
				if err := lock.Lock(ctx); err != nil {
					return err
				}
				taken.Add(1)
				if err := lock.Unlock(ctx); err != nil {
					return err
				}
			}
			return nil
		})
		return taken.Load(), failed
	}
}

// swap has each worker put the same key five times, requesting its previous value.
func swap(client *etcd.Client) contest {
	const puts = 5
	return func() (int64, int64) {
		return puts * int64(order.InFlight), together(order.InFlight, func(int) error {
			for range puts {
				if _, err := client.Put(ctx, key(0), "v", etcd.WithPrevKV()); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// keepAlive renews order.Keys leases of 5 s for order.Seconds. A lost lease is a failure.
func keepAlive(client *etcd.Client) contest {
	var renewed, lost atomic.Int64
	together(order.InFlight, func(worker int) error {
		fill(func(int) {
			responses := must(client.KeepAlive(ctx, must(client.Grant(ctx, 5)).ID))
			go func() {
				for range responses {
					renewed.Add(1)
				}
				lost.Add(1)
			}()
		})(worker)
		return nil
	})
	return func() (int64, int64) {
		before := renewed.Load()
		time.Sleep(time.Duration(order.Seconds * float64(time.Second)))
		return renewed.Load() - before, lost.Load()
	}
}

// contend runs a contention load, and prints its rate, failures and log entries as JSON.
func contend(load string) {
	config := etcd.Config{Endpoints: order.Endpoints, Token: order.Token}
	client := must(etcd.New(config))
	run := map[string]func(*etcd.Client) contest{
		"mutex": mutex, "swap": swap, "keepalive": keepAlive,
	}[load](client)
	lastIndex := func() (index uint64) {
		for _, endpoint := range order.Endpoints {
			index = max(index, must(client.Status(ctx, endpoint)).RaftIndex)
		}
		return index
	}
	before, start := lastIndex(), time.Now()
	operations, failed := run()
	seconds := time.Since(start).Seconds()
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations": operations,
		"perSecond":  float64(operations) / seconds,
		"failed":     failed,
		"entries":    lastIndex() - before,
	}))
}
