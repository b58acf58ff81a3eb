# The one entry to everything. Targets install what they need first and then run the Node that
# package.json pins (node_modules/.bin/node), whatever Node this machine came with.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

BIN := $(CURDIR)/node_modules/.bin
# npm must keep running on the machine's own Node: `npm ci` replaces node_modules and ours with it.
SYSTEM_PATH := $(subst $(BIN):,,$(PATH))
export PATH := $(BIN):$(SYSTEM_PATH)

.PHONY: help install build run test test-all test-console test-etcd screenshots test-long check format bench bench-scale model robustness power-cuts fuzz slow-links ordinary-clients conformance kubernetes-on-kvcluster simulate consensus worlds e2e e2e-full e2e-report generate verify dependencies sbom packages images arm64 rocksdb clean

help: ## Show the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' Makefile

install:
	@PATH="$(SYSTEM_PATH)" node scripts/install.js all

# What runs is what ships: each program in one file.
build:
	@PATH="$(SYSTEM_PATH)" node scripts/install.js run
	@node scripts/bundle.ts node client local console

run: build ## Start three nodes and a load balancer here (NODES=5 for five)
	@exec node local/dist/main.js

test: install ## Run the tests but the longest, with totals per suite (SUITE="raft unit" to choose)
	@node scripts/test.ts $(SUITE)

test-all: install ## The same, with every test of clusters of real nodes (ALSO=console BUT=operator)
	@node scripts/test.ts --all $(ALSO) $(addprefix --no-,$(BUT))

test-console: install ## The web console in a headless Chromium (SHOTS=folder keeps screenshots)
	@node scripts/test.ts console

screenshots: install build ## Take the README's pictures of the console, in Chromium
	@mkdir -p docs/images
	@exec node --test tests/console/screenshots.ts

test-etcd: install ## etcdctl and the API server of Kubernetes as clients (both in PATH)
	@node scripts/test.ts etcd

test-long: install ## test-all with every seed, historic bug and moment of a crash (SUITE=mutants)
	@TEST_BUDGET=long node scripts/test.ts $(or $(SUITE),--all)

check: install ## Type-check, lint, format check, house rules
	@echo "tsc -b"; tsc -b
	@echo "biome ci"; biome ci --colors=off --error-on-warnings
	@node scripts/test.ts tidy

format: install
	@biome check --write

bench: build ## Measure against etcd on this machine (ONLY=peak,pages QUICK=1 WRITE=1)
	@exec node bench/main.ts $(if $(ONLY),--only $(ONLY)) $(if $(QUICK),--quick) \
	  $(if $(WRITE),--write)

bench-scale: install ## Simulate consensus with more nodes and longer ways (WRITE=1)
	@exec node bench/scale/main.ts $(if $(WRITE),--write)

simulate: install
	@exec node tests/simulation/main.ts --seconds $(or $(SECONDS),60) $(if $(SEED),--seed $(SEED))

model: install ## Compare the state storage with a model over random commands (COMMANDS=10000000 SEED=)
	@exec node tests/simulation/state-model.ts --commands $(or $(COMMANDS),1000000) \
	  $(if $(SEED),--seed $(SEED))

consensus: install ## Random runs of the consensus core, every majority checked (STEPS=10000000 SEED=)
	@exec node tests/simulation/consensus/main.ts --steps $(or $(STEPS),10000000) \
	  $(if $(SEED),--seed $(SEED))

worlds: install ## Whole operators in random worlds with every fault (WORLDS=2000 SEED=)
	@WORLDS=$(or $(WORLDS),2000) WALKS=$(or $(WORLDS),2000) node --test \
	  operator/src/model/plan/plan-property.test.ts tests/operator/random-walk.test.ts

robustness: install ## Faults against real nodes, history checked, report written (MINUTES=30 SEED=)
	@exec node tests/linearizability/main.ts --minutes $(or $(MINUTES),30) $(if $(SEED),--seed $(SEED)) \
	  --report docs/robustness-report.md

power-cuts: install ## Cut the power of real file systems under load, report written (CUTS=100 SEED=)
	@exec node tests/linearizability/main.ts --only "power loss" --cuts $(or $(CUTS),100) --minutes 60 \
	  $(if $(SEED),--seed $(SEED)) --report docs/power-cuts-report.md

fuzz: install ## Attack a node with damaged requests and frames (MINUTES=10 SEED=)
	@FUZZ_SECONDS=$$((60 * $(or $(MINUTES),10))) $(if $(SEED),SEED=$(SEED)) \
	  exec node --test tests/security/fuzzer.test.ts node/src/grpc/http2/http2-fuzz.test.ts

# In namespaces of its own: nothing of them is left, however it ends.
slow-links: install ## Slow lines, and a join with 2 GB of state under load (Linux, root, ethtool)
	@exec unshare --net --pid --mount-proc --fork --kill-child \
	  sh -c 'ip link set lo up && exec node scripts/test.ts slow-links'

ordinary-clients: install ## curl, Go, Python, fetch without retries, while nodes restart (RESTARTS=20)
	@exec node tests/ordinary-clients/main.ts --restarts $(or $(RESTARTS),20)

conformance: install build ## Tests that others wrote for etcd (Go, etcd, etcdctl; SUITE=storage ONLY=TestWatch)
	@KVCLUSTER_TEST_BUNDLES=1 NODE_COMPILE_CACHE=$(CURDIR)/node_modules/.cache/conformance/node \
	  exec node tests/conformance/main.ts $(SUITE) --only '$(ONLY)'

kubernetes-on-kvcluster: install ## Kubernetes with its objects in a KVCluster (the lab, down; TESTS=roll)
	@exec node tests/kubernetes-on-kvcluster/main.ts $(TESTS)

correctness: install ## Update the figures of docs/correctness.md (minutes)
	@exec node tests/simulation/correctness/main.ts

e2e: install ## What a newcomer does here, and the operator on Kubernetes (KUBECONFIG, or the lab)
	@rm -f .e2e/measures.jsonl
	@node tests/e2e/kubernetes/prepare.ts
	@node scripts/test.ts newcomer e2e kubernetes $(ALSO)

e2e-full: install ## All of e2e and every fault of machines, volumes, operator and RBAC (an hour)
	@rm -f .e2e/measures.jsonl
	@node tests/e2e/kubernetes/prepare.ts
	@TEST_BUDGET=long node scripts/test.ts newcomer e2e e2e-full kubernetes

e2e-report: e2e-full ## e2e-full, and its figures into docs/e2e-report.md
	@node tests/e2e/kubernetes/write-report.ts

generate: install ## Write the generated references and manifests
	@node scripts/version.ts
	@node scripts/generate.ts --write

verify: install ## Show that everything generated is fresh
	@node scripts/generate.ts --check

# The packages of the site are its own, so that nothing else waits for them.
.PHONY: docs
docs: ## Build the documentation site, docs/site/dist (SERVE=1 shows it on port 4173)
	@PATH="$(SYSTEM_PATH)" node scripts/install.js run
	@cd docs/site; if ! cmp -s package-lock.json node_modules/.installed-lock.json; then \
	  PATH="$(SYSTEM_PATH)" npm ci --loglevel=error --no-progress; \
	  cp package-lock.json node_modules/.installed-lock.json; \
	fi
	@cd docs/site; node node_modules/vitepress/bin/vitepress.js build
	@$(if $(SERVE),cd docs/site; exec node node_modules/vitepress/bin/vitepress.js preview)

dependencies: install ## List what ships beside our own code, with licences and faults
	@node scripts/dependencies.ts

sbom: install ## Write the software bill of materials, CycloneDX, to dist/sbom.cdx.json
	@node scripts/sbom.ts

packages: install ## Pack the client, and kv as one executable (PLATFORMS="linux-x64 linux-arm64")
	@node scripts/packages.ts $(or $(PLATFORMS),linux-x64)

images: install ## Build the container images (TOOL=docker, podman, buildah, lab; ARCH, TAG, REGISTRY)
	@node scripts/images.ts

release: install ## Write all files of a release (REGISTRY, RELEASE_URL, RELEASE_KEY; DRY_RUN=1)
	@$(if $(DRY_RUN),,$(MAKE) images ARCH="x64 arm64")
	@node scripts/release.ts

arm64: install ## Run a node from its linux-arm64 image on an emulated processor (buildah, QEMU)
	@node scripts/test.ts arm64

rocksdb: install # Build RocksDB's binary for linux-arm64, after an update of its package (Debian 12)
	@node scripts/rocksdb/build.ts

clean: ## Remove what was built and installed (local data in .data stays)
	rm -rf node_modules dist coverage protocol/dist node/dist client/dist local/dist console/dist operator/dist
	rm -rf docs/site/node_modules docs/site/dist
