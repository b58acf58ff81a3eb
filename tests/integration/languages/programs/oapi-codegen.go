package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"

	"program/api"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func authorize(_ context.Context, request *http.Request) error {
	request.Header.Set("Authorization", "Bearer "+os.Getenv("KV_TOKEN"))
	return nil
}

func main() {
	ctx, key, prefix := context.Background(), "shop/apples", "shop/"
	kv := must(api.NewClientWithResponses(os.Getenv("KV"), api.WithRequestEditorFn(authorize)))
	put := func(key, value string, params *api.PutV1KvKeyParams) *api.PutV1KvKeyResponse {
		body := strings.NewReader(value)
		return must(kv.PutV1KvKeyWithBodyWithResponse(ctx, key, params, "application/octet-stream", body))
	}

	put(key, "5", nil)
	put("shop/pears & crème+", "3", nil)
	read := must(kv.GetV1KvKeyWithResponse(ctx, key, nil))
	fmt.Println("get", string(read.Body))

	unchanged := &api.PutV1KvKeyParams{IfMatch: read.Headers200.ETag}
	won, lost := put(key, "4", unchanged).JSON200, put(key, "0", unchanged).ApplicationproblemJSONDefault
	fmt.Printf("compare-and-set %d, then %s\n", won.Revision, lost.Code)

	list := &api.GetV1KvParams{Prefix: &prefix, Limit: new(int64(1))}
	for more := true; more; more = list.Continue != nil {
		page := must(kv.GetV1KvWithResponse(ctx, list)).JSON200
		fmt.Println("page", *page.Items[0].Key)
		list.Continue = page.Continue
	}

	compare, steps := make([]api.TransactionComparison, 1), make([]api.TransactionStep, 2)
	compare[0].FromTransactionComparisonValue(api.TransactionComparisonValue{
		Key: &key, Operator: api.TransactionComparisonValueOperatorNotEqual, Operand: "MA==",
	})
	steps[0].FromTransactionStepPut(api.TransactionStepPut{Key: new("orders/1"), Value: "YXBwbGU="})
	steps[1].FromTransactionStepGet(api.TransactionStepGet{Key: &key})
	request := api.TransactionRequest{Compare: &compare, Success: &steps}
	txn := must(kv.PostV1TxnWithResponse(ctx, nil, request)).JSON200
	fmt.Println("txn", txn.Succeeded, *must(txn.Results[1].AsTransactionStepResultGet()).Items[0].Value)

	lease := must(kv.PostV1LeasesWithResponse(ctx, nil, api.LeaseRequest{TtlMs: 60_000})).JSON201
	lock := &api.PutV1KvKeyParams{Lease: &lease.Id, IfNoneMatch: new("*")}
	put("lock", "anna", lock)
	second := put("lock", "bob", lock).ApplicationproblemJSONDefault
	revoked := must(kv.DeleteV1LeasesIdWithResponse(ctx, lease.Id, nil)).JSON200
	fmt.Printf("lock %s, released %d\n", second.Code, revoked.Deleted)

	watch := must(kv.GetV1Watch(ctx, &api.GetV1WatchParams{Prefix: &prefix, Revision: new(int64(1))}))
	var event api.WatchedRevision
	for lines := bufio.NewScanner(watch.Body); len(event.Changes) == 0 && lines.Scan(); {
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			json.Unmarshal([]byte(data), &event)
		}
	}
	fmt.Println("watch", *event.Changes[0].Key)

	removed := must(kv.DeleteV1KvWithResponse(ctx, &api.DeleteV1KvParams{Prefix: &prefix}))
	fmt.Println("deleted", removed.JSON200.Deleted)
	fmt.Println("head", must(kv.HeadV1KvKeyHeadWithResponse(ctx, key, nil)).StatusCode())
}
