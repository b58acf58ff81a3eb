/** Schema of `spec.service`: fields and their meaning are those of Kubernetes' `ServiceSpec`. */
import Type from "typebox";
import { annotations, checked, flag, labels, list, oneOf, text } from "./fields.ts";

const IS_LOAD_BALANCER = "self.type == 'LoadBalancer'";
const IS_EXTERNAL = "self.type != 'ClusterIP'";

export const serviceSchema = Type.Object(
  {
    type: oneOf("Type of the Service.", {
      values: ["ClusterIP", "NodePort", "LoadBalancer"],
      default: "ClusterIP",
    }),
    allowPlainHttp: flag(
      "Required for the types NodePort and LoadBalancer if nodes accept plain HTTP: tokens " +
        "and data can be read in transit, unless the load balancer terminates TLS.",
      false,
    ),
    annotations: annotations("Annotations of the Service, for example for a load balancer."),
    labels: labels("Labels of the Service."),
    nodePort: Type.Optional(
      Type.Integer({
        description: "Port on every Kubernetes node. Left out: Kubernetes picks one.",
        minimum: 1,
        maximum: 65_535,
      }),
    ),
    externalTrafficPolicy: Type.Optional(
      oneOf("`Local` keeps the clients' addresses and sends traffic to local pods only.", {
        values: ["Cluster", "Local"],
      }),
    ),
    loadBalancerClass: Type.Optional(
      text("Implementation of the load balancer. Left out: the platform's default.", {
        max: 253,
        rules: [
          {
            rule: "!format.qualifiedName().validate(self).hasValue()",
            message: "must be a name such as internal or example.com/internal",
          },
        ],
      }),
    ),
    loadBalancerSourceRanges: Type.Optional(
      list(
        text("A CIDR.", {
          max: 64,
          rules: [{ rule: "isCIDR(self)", message: "must be a CIDR such as 10.0.0.0/8" }],
        }),
        {
          description: "Addresses that the load balancer accepts. Left out: all.",
          max: 64,
        },
      ),
    ),
    ipFamilyPolicy: Type.Optional(
      oneOf("Whether the Service has addresses of both IP families.", {
        values: ["SingleStack", "PreferDualStack", "RequireDualStack"],
      }),
    ),
    ipFamilies: Type.Optional(
      list(oneOf("An IP family.", { values: ["IPv4", "IPv6"] }), {
        description: "IP families of the Service, the preferred one first.",
        min: 1,
        max: 2,
      }),
    ),
  },
  {
    description: "The Service for clients, `NAME` on port 5000.",
    ...checked([
      {
        rule: `${IS_EXTERNAL} || (!has(self.nodePort) && !has(self.externalTrafficPolicy))`,
        message: "nodePort and externalTrafficPolicy need the type NodePort or LoadBalancer",
      },
      {
        rule:
          `${IS_LOAD_BALANCER} || ` +
          "(!has(self.loadBalancerClass) && !has(self.loadBalancerSourceRanges))",
        message: "loadBalancerClass and loadBalancerSourceRanges need the type LoadBalancer",
      },
      {
        rule:
          "self.type != 'LoadBalancer' || oldSelf.type != 'LoadBalancer' || " +
          "(has(self.loadBalancerClass) ? self.loadBalancerClass : '') == " +
          "(has(oldSelf.loadBalancerClass) ? oldSelf.loadBalancerClass : '')",
        message:
          "loadBalancerClass can't be changed while the type is LoadBalancer: put the " +
          "former value back, or change the type to ClusterIP first",
      },
    ]),
  },
);
