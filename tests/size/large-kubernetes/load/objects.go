package main

import (
	"fmt"

	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func nodeName(number int) string { return fmt.Sprintf("node-%05d", number) }

func resources(cpu, memory string) core.ResourceList {
	return core.ResourceList{"cpu": resource.MustParse(cpu), "memory": resource.MustParse(memory)}
}

func newNode(name string) *core.Node {
	node := &core.Node{
		ObjectMeta: meta.ObjectMeta{Name: name, Labels: map[string]string{core.LabelHostname: name}},
		Status: core.NodeStatus{
			Capacity:   resources("16", "64Gi"),
			Conditions: []core.NodeCondition{{Type: core.NodeReady, Status: core.ConditionTrue}},
		},
	}
	for image := range 20 {
		names := []string{fmt.Sprintf("example.com/shop/web@sha256:%064d", image)}
		node.Status.Images = append(node.Status.Images, core.ContainerImage{Names: names})
	}
	return node
}

func newLease(node string) *coordination.Lease {
	return &coordination.Lease{
		ObjectMeta: meta.ObjectMeta{Name: node},
		Spec:       coordination.LeaseSpec{HolderIdentity: &node, LeaseDurationSeconds: new(int32(40))},
	}
}

func newPod(name, node string) *core.Pod {
	container := core.Container{
		Name:      "web",
		Image:     "example.com/shop/web:1.0",
		Ports:     []core.ContainerPort{{Name: "http", ContainerPort: 8080}},
		Resources: core.ResourceRequirements{Requests: resources("100m", "128Mi")},
	}
	for setting := range 5 {
		variable := core.EnvVar{Name: fmt.Sprint("SETTING_", setting), Value: name}
		container.Env = append(container.Env, variable)
	}
	return &core.Pod{
		ObjectMeta: meta.ObjectMeta{Name: name, Labels: map[string]string{"app": "web"}},
		Spec:       core.PodSpec{NodeName: node, Containers: []core.Container{container}},
	}
}
