/** Schema of `spec.tls`: how connections of the nodes are encrypted. */
import Type from "typebox";
import { checked, flag, list, objectName, oneOf, text } from "./fields.ts";

export const tlsModes = ["Operator", "CertManager", "Secret", "Disabled"] as const;

const LABEL = "[a-z0-9]([-a-z0-9]*[a-z0-9])?";

export const tlsSchema = Type.Object(
  {
    mode: Type.Optional(
      oneOf(
        "`Operator`: the operator issues and renews certificates. `CertManager`: cert-manager " +
          "does. `Secret`: you do. `Disabled`: plain HTTP. Left out: `Operator`. " +
          "A change rolls the pods.",
        { values: tlsModes },
      ),
    ),
    acceptPlainHttp: flag(
      "Also accept plain HTTP on the same port, while clients migrate to TLS.",
      false,
    ),
    secretName: Type.Optional(
      objectName(
        "For the mode `Secret`: your Secret with `tls.crt`, `tls.key` and `ca.crt`, the " +
          "CAs that clients should trust. Nodes load a new certificate within minutes.",
      ),
    ),
    issuerRef: Type.Optional(
      Type.Object(
        {
          name: objectName("Name of the issuer."),
          kind: text("`Issuer`, `ClusterIssuer` or a kind of another group.", {
            max: 63,
            default: "Issuer",
          }),
          group: text("Its API group.", { max: 253, default: "cert-manager.io" }),
        },
        { description: "For the mode `CertManager`: who signs the certificate." },
      ),
    ),
    hosts: list(
      text("A name such as store.example.com or *.example.com, or an address.", {
        max: 253,
        rules: [
          {
            rule: `isIP(self) || self.matches('^([*][.])?${LABEL}([.]${LABEL})*$')`,
            message: "must be a host name in lower case, such as store.example.com, or an address",
          },
        ],
      }),
      {
        description:
          "For the modes `Operator` and `CertManager`: names under which clients reach the " +
          "store from outside of Kubernetes. Those of its Services are always in the " +
          "certificate.",
        max: 32,
        default: [],
      },
    ),
    certificateLifetime: text(
      "For the modes `Operator` and `CertManager`: certificates are renewed after two thirds " +
        "of this time. The operator's CA is valid 40 times as long.",
      {
        max: 16,
        default: "2160h",
        rules: [
          {
            rule:
              "self.matches('^[1-9][0-9]{0,5}[mh]$') && duration(self) >= duration('5m') && " +
              "duration(self) <= duration('8760h')",
            message: "must be a number of minutes or hours such as 2160h, from 5m to 8760h",
          },
        ],
      },
    ),
  },
  {
    description:
      "Encryption between clients and nodes. Nodes always use mutual TLS among themselves, with " +
      "certificates that the operator issues.",
    ...checked([
      {
        rule: "(has(self.mode) && self.mode == 'Secret') == has(self.secretName)",
        message: "secretName belongs to the mode Secret: give both or neither",
      },
      {
        rule: "(has(self.mode) && self.mode == 'CertManager') == has(self.issuerRef)",
        message: "issuerRef belongs to the mode CertManager: give both or neither",
      },
      {
        rule: "!has(self.issuerRef) || duration(self.certificateLifetime) >= duration('1h')",
        message: "cert-manager needs a certificateLifetime of 1h or more",
      },
    ]),
  },
);
