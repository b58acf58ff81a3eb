package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const probeInterval, failoverTimeout = 20 * time.Millisecond, 30 * time.Second

// failover kills the leader's process, and starts puts at a fixed interval until one succeeds.
// It prints the time from the kill to that success as JSON.
func failover() {
	config := etcd.Config{Endpoints: order.Endpoints, Token: order.Token, Logger: zap.NewNop()}
	client := must(etcd.New(config))
	must(client.Put(ctx, key(0), "v"))
	limited, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	process := must(os.FindProcess(order.LeaderPid))
	start, succeeded := time.Now(), make(chan time.Duration)
	check(process.Signal(syscall.SIGKILL))
	for ticks := time.Tick(probeInterval); ; {
		go func() {
			if _, err := client.Put(limited, key(0), "v"); err == nil {
				succeeded <- time.Since(start)
			}
		}()
		select {
		case took := <-succeeded:
			check(json.NewEncoder(os.Stdout).Encode(map[string]any{"failoverMs": took.Milliseconds()}))
			return
		case <-limited.Done():
			log.Fatalf("no put succeeded within %s", failoverTimeout)
		case <-ticks:
		}
	}
}
