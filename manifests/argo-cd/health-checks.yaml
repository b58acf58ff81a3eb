# Health checks for Argo CD, as a patch of its ConfigMap (docs/operations/gitops.md):
#   kubectl -n argocd patch configmap argocd-cm --type=merge --patch-file manifests/argo-cd/health-checks.yaml
# They agree with kstatus, which Flux and Helm 4 use. They need none of Lua's optional libraries.
data:
  resource.customizations.health.kvcluster.io_KVCluster: |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local ready, stalled, degraded = conditions.Ready, conditions.Stalled, conditions.Degraded
    if obj.metadata.deletionTimestamp ~= nil then
      return { status = "Progressing", message = "the KVCluster is being deleted" }
    end
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "the operator hasn't seen this spec yet" }
    end
    if stalled ~= nil and stalled.status == "True" then
      return { status = "Degraded", message = stalled.message }
    end
    -- Argo CD's Degraded fails a sync, so the condition Degraded only adds its message.
    local message = ready.message
    if degraded ~= nil and degraded.status == "True" and degraded.message ~= message then
      message = message .. "; " .. degraded.message
    end
    -- A hibernated or paused store is Healthy, because Suspended would hold up later sync waves.
    if ready.status == "True" then
      return { status = "Healthy", message = message }
    end
    return { status = "Progressing", message = message }
  resource.customizations.health.kvcluster.io_KVRestore: &readyOrStalled |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local ready, stalled = conditions.Ready, conditions.Stalled
    if obj.metadata.deletionTimestamp ~= nil then
      return { status = "Progressing", message = "the resource is being deleted" }
    end
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "the operator hasn't seen this spec yet" }
    end
    if stalled ~= nil and stalled.status == "True" then
      return { status = "Degraded", message = stalled.message }
    end
    if ready.status == "True" then
      return { status = "Healthy", message = ready.message }
    end
    return { status = "Progressing", message = ready.message }
  resource.customizations.health.kvcluster.io_KVUser: *readyOrStalled
