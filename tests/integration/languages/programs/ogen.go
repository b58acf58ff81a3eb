package main

import (
	"context"
	"errors"
	"fmt"
	"io"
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

func codeOf(_ any, err error) string {
	problem, _ := errors.AsType[*api.ErrorStatusCodeWithHeaders](err)
	return problem.Response.Code
}

type tokens struct{}

func (tokens) Token(context.Context, api.OperationName) (api.Token, error) {
	return api.Token{Token: os.Getenv("KV_TOKEN")}, nil
}

func main() {
	text, one := api.NewOptString, api.NewOptInt64(1)
	ctx, key, prefix := context.Background(), "shop/apples", text("shop/")
	kv := must(api.NewClient(os.Getenv("KV"), tokens{}))
	put := func(params api.PutV1KvKeyParams, value string) (api.PutV1KvKeyRes, error) {
		return kv.PutV1KvKey(ctx, api.PutV1KvKeyReq{Data: strings.NewReader(value)}, params)
	}

	must(put(api.PutV1KvKeyParams{Key: key}, "5"))
	must(put(api.PutV1KvKeyParams{Key: "shop/pears & crème+"}, "3"))
	read := must(kv.GetV1KvKey(ctx, api.GetV1KvKeyParams{Key: key})).(*api.GetV1KvKeyOKHeaders)
	fmt.Println("get", string(must(io.ReadAll(read.Response))))

	unchanged := api.PutV1KvKeyParams{Key: key, IfMatch: read.ETag}
	won := must(put(unchanged, "4")).(*api.PutV1KvKeyOK).Response
	fmt.Printf("compare-and-set %d, then %s\n", won.Revision, codeOf(put(unchanged, "0")))

	list := api.GetV1KvParams{Prefix: prefix, Limit: one}
	for more := true; more; more = list.Continue.Set {
		page := must(kv.GetV1Kv(ctx, list)).Response
		fmt.Println("page", page.Items[0].Key.Value)
		list.Continue = page.Continue
	}

	inStock := api.TransactionComparisonValue{Key: text(key), Operator: "!=", Operand: "MA=="}
	order := api.TransactionStepPut{Key: text("orders/1"), Value: "YXBwbGU="}
	txn := must(kv.PostV1Txn(ctx, &api.TransactionRequest{
		Compare: []api.TransactionComparison{api.NewTransactionComparisonValueTransactionComparison(inStock)},
		Success: []api.TransactionStep{
			api.NewTransactionStepPutTransactionStep(order),
			api.NewTransactionStepGetTransactionStep(api.TransactionStepGet{Key: text(key)}),
		},
	}, api.PostV1TxnParams{})).Response
	fmt.Println("txn", txn.Succeeded, txn.Results[1].TransactionStepResultGet.Items[0].Value.Value)

	lease := must(kv.PostV1Leases(ctx, &api.LeaseRequest{TtlMs: 60_000}, api.PostV1LeasesParams{}))
	lock := api.PutV1KvKeyParams{Key: "lock", Lease: text(lease.ID), IfNoneMatch: text("*")}
	must(put(lock, "anna"))
	second := codeOf(put(lock, "bob"))
	revoked := must(kv.DeleteV1LeasesId(ctx, api.DeleteV1LeasesIdParams{ID: lease.ID}))
	fmt.Printf("lock %s, released %d\n", second, revoked.Deleted)

	watch := must(kv.GetV1Watch(ctx, api.GetV1WatchParams{Prefix: prefix, Revision: one})).Response
	var event api.WatchedRevision
	for len(event.Changes) == 0 {
		event = must(watch.Next(ctx)).Data.WatchedRevision
	}
	fmt.Println("watch", event.Changes[0].Key.Value)

	fmt.Println("deleted", must(kv.DeleteV1Kv(ctx, api.DeleteV1KvParams{Prefix: prefix})).Response.Deleted)
	head := must(kv.HeadV1KvKeyHead(ctx, api.HeadV1KvKeyHeadParams{Key: key}))
	fmt.Println("head", head.(*api.HeadV1KvKeyHead4XX).StatusCode)

	// ogen validates responses, and these have nulls and records.
	must(kv.GetV1Status(ctx, api.GetV1StatusParams{}))
	must(kv.GetV1Cluster(ctx, api.GetV1ClusterParams{}))
}
