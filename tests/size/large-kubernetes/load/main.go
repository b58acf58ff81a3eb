// Command load grows a Kubernetes to a number of nodes, and then acts as their kubelets and
// controllers. It prints one line when it starts measuring, and then its result as JSON.
//
// The loop is open: a request's latency counts from the time at which it was due.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
)

const (
	podsPerNode   = 20
	renewInterval = 10 * time.Second
	// Each node gets a new pod this often, which is 20 pods a second at 5,000 nodes.
	churnInterval = 250 * time.Second
	warmUp        = 10 * time.Second
	drainTimeout  = 30 * time.Second
)

var (
	server   = flag.String("server", "", "URL of the API server; its token is in $TOKEN")
	existing = flag.Int("existing", 0, "number of nodes that exist already")
	nodes    = flag.Int("nodes", 0, "number of nodes")
	duration = flag.Duration("duration", time.Minute, "length of the measurement")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newClient(path string, version schema.GroupVersion) *rest.RESTClient {
	scheme := runtime.NewScheme()
	check(core.AddToScheme(scheme))
	check(coordination.AddToScheme(scheme))
	client, err := rest.RESTClientFor(&rest.Config{
		Host: *server, BearerToken: os.Getenv("TOKEN"), APIPath: path, QPS: -1,
		ContentConfig: rest.ContentConfig{
			GroupVersion:         &version,
			ContentType:          runtime.ContentTypeProtobuf,
			NegotiatedSerializer: serializer.NewCodecFactory(scheme).WithoutConversion(),
		},
	})
	check(err)
	return client
}

type simulation struct {
	ctx                context.Context
	core, coordination *rest.RESTClient
	start, end         time.Time
	// A channel for each new pod, by name, on which watches report that they've seen the pod.
	sightings sync.Map
	loops     sync.WaitGroup

	mutex     sync.Mutex
	latencies map[string][]float64
	errors    []string
}

func (s *simulation) pods(method string) *rest.Request {
	return s.core.Verb(method).Namespace("default").Resource("pods")
}

func (s *simulation) leases(method string) *rest.Request {
	return s.coordination.Verb(method).Namespace(core.NamespaceNodeLease).Resource("leases")
}

func forNodes(from int, act func(name string)) {
	var taken atomic.Int64
	var workers sync.WaitGroup
	next := func() int { return from + int(taken.Add(1)) - 1 }
	for range 64 {
		workers.Go(func() {
			for number := next(); number < *nodes; number = next() {
				act(nodeName(number))
			}
		})
	}
	workers.Wait()
}

func (s *simulation) addNode(name string) {
	check(s.core.Post().Resource("nodes").Body(newNode(name)).Do(s.ctx).Error())
	check(s.leases("POST").Body(newLease(name)).Do(s.ctx).Error())
	for pod := range podsPerNode {
		check(s.pods("POST").Body(newPod(fmt.Sprint(name, "-", pod), name)).Do(s.ctx).Error())
	}
}

func (s *simulation) watchPods(selector, version string) {
	request := s.pods("GET").Param("watch", "true").Param("resourceVersion", version)
	events, err := request.Param("fieldSelector", selector).Watch(s.ctx)
	check(err)
	go func() {
		for event := range events.ResultChan() {
			if event.Type != watch.Added {
				continue
			}
			if seen, ok := s.sightings.Load(event.Object.(*core.Pod).Name); ok {
				seen.(chan struct{}) <- struct{}{}
			}
		}
	}()
}

// record notes a request's result and returns the current time, when the next one is due.
func (s *simulation) record(verb string, due time.Time, err error) time.Time {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if err != nil {
		s.errors = append(s.errors, fmt.Sprint(verb, ": ", err))
	}
	if due.After(s.start) {
		s.latencies[verb] = append(s.latencies[verb], 1000*time.Since(due).Seconds())
	}
	return time.Now()
}

// repeat calls act once per interval, at an offset given by phase (0 to 1).
func (s *simulation) repeat(interval time.Duration, phase float64, act func(due time.Time)) {
	first := s.start.Add(time.Duration(phase*float64(interval)) - warmUp)
	s.loops.Go(func() {
		for due := first; due.Before(s.end); due = due.Add(interval) {
			time.Sleep(time.Until(due))
			act(due)
		}
	})
}

// runPod simulates the whole life of a pod, from its creation to its deletion.
func (s *simulation) runPod(node string, due time.Time) {
	name := fmt.Sprint(node, "-", due.UnixMilli())
	// The buffer has room for two watches: the node's own, and the one for all pods.
	seen := make(chan struct{}, 2)
	s.sightings.Store(name, seen)
	s.record("create", due, s.pods("POST").Body(newPod(name, node)).Do(s.ctx).Error())
	for range cap(seen) {
		select {
		case <-seen:
		case <-s.ctx.Done():
		}
	}
	due = s.record("watch", due, s.ctx.Err())
	due = s.record("get", due, s.pods("GET").Name(name).Do(s.ctx).Error())
	patch := s.pods("PATCH").Name(name).SubResource("status").
		SetHeader("Content-Type", string(types.StrategicMergePatchType)).
		Body([]byte(`{"status":{"phase":"Running","podIP":"10.1.0.1"}}`))
	due = s.record("patch", due, patch.Do(s.ctx).Error())
	deletion := s.pods("DELETE").Name(name).Param("gracePeriodSeconds", "0")
	s.record("delete", due, deletion.Do(s.ctx).Error())
}

func (s *simulation) run(leases []coordination.Lease) {
	for number, lease := range leases {
		node, phase := lease.Name, float64(number)/float64(len(leases))
		s.repeat(renewInterval, phase, func(due time.Time) {
			lease.Spec.RenewTime = new(meta.NowMicro())
			s.record("update", due, s.leases("PUT").Name(node).Body(&lease).Do(s.ctx).Into(&lease))
		})
		s.repeat(churnInterval, phase, func(due time.Time) { s.runPod(node, due) })
	}
	var page core.PodList
	s.repeat(time.Second, 0, func(due time.Time) {
		request := s.pods("GET").Param("limit", "500").Param("continue", page.Continue)
		s.record("list", due, request.Do(s.ctx).Into(&page))
	})
	time.Sleep(time.Until(s.start))
	fmt.Println("measuring")
	s.loops.Wait()
}

func main() {
	flag.Parse()
	ctx, cancel := context.WithCancel(context.Background())
	s := &simulation{
		ctx:          ctx,
		core:         newClient("/api", core.SchemeGroupVersion),
		coordination: newClient("/apis", coordination.SchemeGroupVersion),
		latencies:    map[string][]float64{},
		errors:       []string{},
	}
	forNodes(*existing, s.addNode)

	var pods core.PodList
	var leases coordination.LeaseList
	check(s.pods("GET").Param("limit", "1").Do(ctx).Into(&pods))
	check(s.leases("GET").Do(ctx).Into(&leases))
	s.watchPods("", pods.ResourceVersion)
	forNodes(0, func(name string) { s.watchPods("spec.nodeName="+name, pods.ResourceVersion) })

	s.start = time.Now().Add(warmUp)
	s.end = s.start.Add(*duration)
	time.AfterFunc(time.Until(s.end)+drainTimeout, cancel)
	s.run(leases.Items)

	p99 := map[string]float64{}
	for verb, latencies := range s.latencies {
		slices.Sort(latencies)
		p99[verb] = latencies[int(math.Ceil(0.99*float64(len(latencies))))-1]
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"p99": p99, "errors": s.errors}))
}
