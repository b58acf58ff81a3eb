package robustness

import (
	"slices"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

// ranks lists the revisions of all writes in order. A sharded store skips revisions, but etcd's
// model expects consecutive ones, so each revision is renumbered by its position in this list.
type ranks []int64

// ofState renumbers a read's revision to the consecutive number of the last write at or before it.
func (r ranks) ofState(revision int64) int64 {
	if revision <= 0 {
		return revision
	}
	writes, _ := slices.BinarySearch(r, revision+1)
	return int64(writes) + 1
}

// ofWrite returns a write's consecutive number, or a negative one if no write has that revision.
func (r ranks) ofWrite(revision int64) int64 {
	if _, found := slices.BinarySearch(r, revision); !found {
		return -revision
	}
	return r.ofState(revision)
}

// renumber makes the revisions in the clients' reports consecutive. It drops compactions, because
// they reach the shards one by one, and two that succeed can have the same revision.
func (r ranks) renumber(reports []report.ClientReport) {
	for i := range reports {
		one := &reports[i]
		one.KeyValue = slices.DeleteFunc(one.KeyValue, func(operation porcupine.Operation) bool {
			return operation.Input.(model.EtcdRequest).Type == model.Compact
		})
		for j := range one.KeyValue {
			operation := &one.KeyValue[j]
			r.renumberRequest(operation.Input.(model.EtcdRequest))
			operation.Output = r.renumberResponse(operation.Output.(model.MaybeEtcdResponse))
		}
		for j := range one.Watch {
			r.renumberWatch(&one.Watch[j])
		}
	}
}

func (r ranks) renumberRequest(request model.EtcdRequest) {
	if request.Range != nil {
		request.Range.Revision = r.ofState(request.Range.Revision)
	}
	if request.Txn != nil {
		for i, condition := range request.Txn.Conditions {
			request.Txn.Conditions[i].ExpectedRevision = r.ofWrite(condition.ExpectedRevision)
		}
	}
}

func (r ranks) renumberResponse(response model.MaybeEtcdResponse) model.MaybeEtcdResponse {
	response.Revision = r.ofState(response.Revision)
	if response.Range != nil {
		r.renumberKeys(response.Range.KVs)
	}
	if response.Txn != nil {
		for _, result := range response.Txn.Results {
			r.renumberKeys(result.KVs)
		}
	}
	return response
}

func (r ranks) renumberKeys(keys []model.KeyValue) {
	for i := range keys {
		keys[i].ModRevision = r.ofWrite(keys[i].ModRevision)
	}
}

func (r ranks) renumberWatch(watch *model.WatchOperation) {
	if start := watch.Request.Revision; start > 0 {
		watch.Request.Revision = r.ofState(start-1) + 1
	}
	for i := range watch.Responses {
		response := &watch.Responses[i]
		response.Revision = r.ofState(response.Revision)
		for j := range response.Events {
			event := &response.Events[j]
			event.Revision = r.ofWrite(event.Revision)
			if event.PrevValue != nil {
				event.PrevValue.ModRevision = r.ofWrite(event.PrevValue.ModRevision)
			}
		}
	}
}
