package testserver

import (
	"context"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// future is a revision that no test reaches.
const future = 1 << 40

// ranks hides the gaps in a sharded store's revisions from tests that count on etcd's numbering.
// The tests see the empty store at revision 1, and the nth write after that at revision n + 1.
type ranks struct {
	client *clientv3.Client
	mutex  sync.Mutex
	// writes has the store's revision for each rank.
	writes []int64
	// known is the revision up to which writes is complete.
	known int64
}

// rankOptions returns the options of a client that sees ranks. The store must be empty.
func rankOptions(t testing.TB, config clientv3.Config) []grpc.DialOption {
	client, err := clientv3.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	empty, err := client.Get(client.Ctx(), "", clientv3.WithPrefix())
	if err != nil || empty.Count > 0 {
		t.Fatal("the store isn't empty:", empty, err)
	}
	first := empty.Header.Revision
	r := &ranks{client: client, writes: []int64{0, first}, known: first}
	go r.learn(client.Watch(client.Ctx(), "", clientv3.WithPrefix(), clientv3.WithRev(first+1)))
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(r.unary),
		grpc.WithChainStreamInterceptor(r.stream),
	}
}

func (r *ranks) learn(responses clientv3.WatchChan) {
	for response := range responses {
		r.mutex.Lock()
		for _, event := range response.Events {
			if event.Kv.ModRevision > r.known {
				r.known = event.Kv.ModRevision
				r.writes = append(r.writes, r.known)
			}
		}
		if response.IsProgressNotify() {
			r.known = max(r.known, response.Header.Revision)
		}
		r.mutex.Unlock()
	}
}

// toRank returns the rank of the last write up to a revision, once the watch has got that far.
func (r *ranks) toRank(_ string, revision int64) int64 {
	ctx := r.client.Ctx()
	for wait := time.Millisecond; ctx.Err() == nil; wait = min(2*wait, 50*time.Millisecond) {
		r.mutex.Lock()
		writes, known := r.writes, r.known
		r.mutex.Unlock()
		if known >= revision {
			return max(1, int64(sort.Search(len(writes), func(i int) bool { return writes[i] > revision })-1))
		}
		r.client.RequestProgress(ctx)
		time.Sleep(wait)
	}
	return 0
}

func (r *ranks) fromRank(field string, rank int64) int64 {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	next := int64(len(r.writes))
	switch {
	case field == "start_revision" && (rank == 1 || rank == next):
		return r.writes[max(1, rank-1)] + 1
	case rank >= next:
		return future
	}
	return r.writes[rank]
}

// replace changes each positive revision in a message.
func replace(message protoreflect.Message, change func(field string, revision int64) int64) {
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		name := string(field.Name())
		switch {
		case field.Message() != nil && field.IsList():
			for i := range value.List().Len() {
				replace(value.List().Get(i).Message(), change)
			}
		case field.Message() != nil:
			replace(value.Message(), change)
		case strings.HasSuffix(name, "revision") && value.Int() > 0:
			message.Set(field, protoreflect.ValueOfInt64(change(name, value.Int())))
		}
		return true
	})
}

func (r *ranks) request(original any) any {
	request := proto.Clone(original.(proto.Message))
	replace(request.ProtoReflect(), r.fromRank)
	return request
}

func (r *ranks) response(response any, err error) error {
	if err == nil {
		replace(response.(proto.Message).ProtoReflect(), r.toRank)
	}
	return err
}

func (r *ranks) unary(
	ctx context.Context, method string, request, response any,
	connection *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	return r.response(response, invoke(ctx, method, r.request(request), response, connection, options...))
}

func (r *ranks) stream(
	ctx context.Context, description *grpc.StreamDesc, connection *grpc.ClientConn,
	method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, description, connection, method, options...)
	return rankedStream{stream, r}, err
}

type rankedStream struct {
	grpc.ClientStream
	ranks *ranks
}

func (s rankedStream) SendMsg(request any) error {
	return s.ClientStream.SendMsg(s.ranks.request(request))
}

func (s rankedStream) RecvMsg(response any) error {
	return s.ranks.response(response, s.ClientStream.RecvMsg(response))
}
