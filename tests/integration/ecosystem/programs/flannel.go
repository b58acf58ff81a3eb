// One host of a flannel network, without its network devices. It acquires a subnet with flannel's
// own subnet manager, and prints that subnet and those of its peers.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/subnet"
	"github.com/flannel-io/flannel/pkg/subnet/etcd"
)

func main() {
	ctx := context.Background()
	config := &etcd.EtcdConfig{
		Endpoints: strings.Split(os.Getenv("ENDPOINTS"), ","),
		Prefix:    "/coreos.com/network",
		Username:  os.Getenv("NAME"),
		Password:  os.Getenv("PASSWORD"),
	}
	manager, err := etcd.NewLocalManager(ctx, config, ip.IP4Net{}, ip.IP6Net{}, 60)
	if err != nil {
		log.Fatal(err)
	}
	own, err := manager.AcquireLease(ctx, &lease.LeaseAttrs{PublicIP: ip.MustParseIP4(os.Args[1])})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("own", own.Subnet)
	batches := make(chan []lease.Event)
	go subnet.WatchLeases(ctx, manager, own, batches)
	for batch := range batches {
		for _, event := range batch {
			if event.Type == lease.EventAdded {
				fmt.Println("peer", event.Lease.Subnet)
			}
		}
	}
}
