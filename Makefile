# The entry point for everything. Targets install what they need first, including a newer Node if
# the machine's is too old (scripts/node-runtime.js), and then run node_modules/.bin/node.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

BIN := $(CURDIR)/node_modules/.bin
# The installer runs on the machine's own Node, to find out whether that one is new enough.
SYSTEM_PATH := $(subst $(BIN):,,$(PATH))
# The lab has etcd, etcdctl and kube-apiserver, for machines without their own.
export PATH := $(BIN):$(SYSTEM_PATH):$(or $(LAB_HOME),/var/lib/kvlab)/bin

.PHONY: help install run build check format generate test test-integration e2e test-long lab bench fixtures images release docs clean

help:
	@awk -F ':.*## ' '/^##@ / { print substr($$0, 5) } \
	  /^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' Makefile
	@echo 'SUITE="a b" selects tests by suite or by a part of their path. See CONTRIBUTING.md.'

install:
	@PATH="$(SYSTEM_PATH)" node scripts/install.js all
	@node scripts/addon.ts

##@ Develop

run: build ## Start three nodes and a load balancer here (NODES=5, SHARDS=3 for more)
	@exec node local/dist/main.js

# What runs is what ships: each program in one file.
build: ## Bundle the programs that make run starts
	@PATH="$(SYSTEM_PATH)" node scripts/install.js run
	@node scripts/addon.ts & node scripts/bundle.ts node cli local console; wait

# The compiler takes as long as the other checks together, so it runs beside them.
check: install ## Check types, lint, formatting, house rules and generated files
	@echo "tsc -b"; tsc -b & types=$$!; trap wait EXIT; \
	  echo "biome ci"; biome ci --colors=off --error-on-warnings; \
	  node scripts/generate.ts --check; \
	  node scripts/test.ts --tier check $(SUITE); \
	  wait $$types

format: install ## Format the code and sort its imports
	@biome check --write

generate: install ## Write the generated references and manifests
	@node scripts/version.ts
	@node scripts/generate.ts --write

##@ Test

test: install ## Unit tests, simulations and a smoke test with three nodes
	@exec node scripts/test.ts --tier test $(SUITE)

test-integration: install ## Real processes (crashes, disks, TLS, etcdctl, the console), and the simulated operator
	@exec node scripts/test.ts --tier test-integration $(SUITE)

e2e: install ## The operator and a store on Kubernetes (kind or the lab: tests/kubernetes/e2e/README.md)
	@exec node scripts/test.ts --tier e2e $(SUITE)

test-long: install ## Everything, with every case and a new seed (hours; SUITE, SEED, MINUTES)
	@exec node scripts/test.ts --tier test-long $(SUITE)

lab: ## Install Kubernetes and etcd for tests and benchmarks (root; LAB_HOME, LAB_CACHE)
	@tests/kubernetes/lab/lab install

bench: build ## Measure against etcd on this machine (ONLY=all or failover,million; QUICK=1, WRITE=1)
	@exec node bench/main.ts $(if $(ONLY),--only $(ONLY)) $(if $(QUICK),--quick) \
	  $(if $(WRITE),--write)

##@ Ship

fixtures: install ## Write what later releases must read from this version (FORCE=1 replaces it)
	@node tests/integration/compatibility/write-fixtures.ts

images: install ## Build the container images (TOOL=docker, podman, buildah, lab; ARCH, TAG, REGISTRY)
	@node scripts/images.ts

release: install ## Write all files of a release (NODE_DIST, REGISTRY, ARCH, RELEASE_KEY; DRY_RUN=1)
	@node scripts/release.ts

# The packages of the site are its own, so that nothing else waits for them.
docs: ## Build the documentation site, docs/site/dist (SERVE=1 shows it on port 4173)
	@PATH="$(SYSTEM_PATH)" node scripts/install.js run
	@cd docs/site; if ! cmp -s package-lock.json node_modules/.installed-lock.json; then \
	  PATH="$(SYSTEM_PATH)" npm ci --loglevel=error --no-progress; \
	  cp package-lock.json node_modules/.installed-lock.json; \
	fi
	@cd docs/site; node node_modules/vitepress/bin/vitepress.js build
	@$(if $(SERVE),cd docs/site; exec node node_modules/vitepress/bin/vitepress.js preview)

clean: ## Remove what was built and installed (local data in .data stays)
	rm -rf node_modules dist coverage protocol/dist node/dist client/dist cli/dist local/dist console/dist operator/dist
	rm -rf .node docs/site/node_modules docs/site/dist
