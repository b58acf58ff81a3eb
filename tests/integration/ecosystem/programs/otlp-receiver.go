// Runs the OpenTelemetry Collector's OTLP receiver, and prints each batch as a line of OTLP/JSON.
// The arguments are the addresses for gRPC and for HTTP.
package main

import (
	"context"
	"fmt"
	"os"

	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receivertest"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	type fields = map[string]any
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	protocols := fields{"grpc": fields{"endpoint": os.Args[1]}, "http": fields{"endpoint": os.Args[2]}}
	check(confmap.NewFromStringMap(fields{"protocols": protocols}).Unmarshal(config))
	printer, err := consumer.NewTraces(func(_ context.Context, traces ptrace.Traces) error {
		line, err := (&ptrace.JSONMarshaler{}).MarshalTraces(traces)
		fmt.Println(string(line))
		return err
	})
	check(err)
	ctx := context.Background()
	receiver, err := factory.CreateTraces(ctx, receivertest.NewNopSettings(factory.Type()), config, printer)
	check(err)
	check(receiver.Start(ctx, componenttest.NewNopHost()))
	select {}
}
