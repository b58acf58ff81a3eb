package main

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Pause between the requests of the well-behaved user, whose latency is measured during a flood.
const quietPause = 10 * time.Millisecond

// Timeout for the requests of the well-behaved user, whose latency is measured during a flood.
const quietTimeout = 5 * time.Second

// In a flood of watches, each watch replays this many revisions.
const replayedRevisions = 100

func logIn() *etcd.Client {
	return must(etcd.New(etcd.Config{
		Endpoints: order.Endpoints, Username: order.User, Password: order.Password,
		Logger: zap.NewNop(),
	}))
}

// enableUsers gives etcd the users that flood.ts gives KVCluster, and turns on authentication.
func enableUsers() {
	client := must(etcd.New(etcd.Config{Endpoints: order.Endpoints}))
	must(client.RoleAdd(ctx, "root"))
	for _, user := range []string{"root", "quiet", "flood"} {
		must(client.UserAdd(ctx, user, order.Password))
		must(client.UserGrantRole(ctx, user, "root"))
	}
	must(client.AuthEnable(ctx))
}

func floodRequest(kind string, client *etcd.Client) func(context.Context) error {
	value := strings.Repeat("v", order.ValueBytes)
	switch kind {
	case "puts":
		return func(ctx context.Context) error {
			_, err := client.Put(ctx, anyKey(), value)
			return err
		}
	case "lists":
		return func(ctx context.Context) error {
			_, err := client.Get(ctx, prefix(), etcd.WithPrefix(), etcd.WithLimit(pageKeys))
			return err
		}
	case "watches":
		var last int64
		for range replayedRevisions {
			last = must(client.Put(ctx, anyKey(), value)).Header.Revision
		}
		// Keeps an unused watch open, so that the client reuses one stream instead of logging in again
		// for each watch.
		client.Watch(ctx, "unused")
		return func(ctx context.Context) error {
			from := etcd.WithRev(last - replayedRevisions + 1)
			if response := <-client.Watch(ctx, prefix(), etcd.WithPrefix(), from); len(response.Events) == 0 {
				return context.DeadlineExceeded
			}
			return nil
		}
	case "logins":
		return func(ctx context.Context) error {
			_, err := client.Authenticate(ctx, order.User, order.Password)
			return err
		}
	}
	panic("unknown flood " + kind)
}

func timed(timeout time.Duration, request func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return request(limited)
}

// flood sends one kind of request as fast as it can. It prints a line when it begins, and its rate
// when its standard input ends.
func flood(kind string) {
	request := floodRequest(kind, logIn())
	var served atomic.Int64
	start := time.Now()
	go together(order.InFlight, func(int) error {
		for {
			if timed(time.Minute, request) == nil {
				served.Add(1)
			}
		}
	})
	must(os.Stdout.WriteString("\n"))
	_, _ = os.Stdin.Read(make([]byte, 1))
	rate := float64(served.Load()) / time.Since(start).Seconds()
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"perSecond": rate}))
}

// quiet is the measured user beside a flood. It alternately puts and gets its own key, and prints
// the latencies and failures as JSON.
func quiet() {
	client := logIn()
	requests := []func(context.Context) error{
		func(ctx context.Context) error { _, err := client.Put(ctx, "quiet", "v"); return err },
		func(ctx context.Context) error { _, err := client.Get(ctx, "quiet"); return err },
	}
	var latencies []float64
	failed := 0
	for start := time.Now(); len(latencies) == 0 || time.Since(start).Seconds() < order.Seconds; {
		sent := time.Now()
		if timed(quietTimeout, requests[len(latencies)%len(requests)]) != nil {
			failed++
		}
		latencies = append(latencies, time.Since(sent).Seconds()*1000)
		time.Sleep(quietPause)
	}
	slices.Sort(latencies)
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations": len(latencies),
		"failed":     failed,
		"p50":        latencies[len(latencies)/2],
		"p99":        latencies[len(latencies)*99/100],
	}))
}
