#!/usr/bin/env bash
# Deploys versions of an application's handlers to Kubernetes. See docs/operations/kubernetes-handlers.md.
#
# A version consists of a Service and a Deployment with the same name. The Service is created first and deleted last. Its label
# holdfast/state is written before each change on the server, so that a later run can continue after an interruption:
#   (none)      The script has never tried to register the version.
#   registered  The version may be registered. It is never deleted, even if the server does not list it.
#   removing    The version had drained. It is deleted when the server no longer lists it.
#
# Errors must end the script. Bash ignores errexit in conditions and argument lists, so assign a command's output before using it.
set -euo pipefail

readonly LEASE_SECONDS=60 RENEW_SECONDS=10 POLL_SECONDS=2
readonly EXIT_CONFLICT=4
# A version's name includes a hash of its namespace, so the first label of a host name identifies the version.
readonly JQ_HOST='def host: (.url // "" | capture("//(?<name>[^.:/]+)").name) // "";'
readonly USAGE="Usage: deploy-handlers.sh deploy APPLICATION VERSION IMAGE [OPTIONS]
       deploy-handlers.sh prune APPLICATION [OPTIONS]

deploy starts a version, checks it, routes new calls to it, and then prunes.
prune removes the versions that have drained, except for rollback targets.

  --manifest FILE    the template of a version (default: handlers.yaml next to this script)
  --namespace NAME   the namespace of the handlers (default: that of the kubectl context)
  --exec POD         run holdfast in this pod of the namespace, instead of using HOLDFAST_ADMIN_URL
  --timeout SECONDS  the limit of each wait: for another run, the pods and their address (default: 600)
  --keep-in-flight   pass --keep-in-flight to holdfast check: allow changed steps, because started invocations stay on their version
  --strict           pass --strict to holdfast check
  --accept NAME      pass --accept NAME to holdfast check (repeatable)
  --no-check         do not require holdfast check to pass
  --breaking         allow removing handlers and triggers"

fail() {
  echo "Error: $1" >&2
  exit "${2:-1}"
}

parse_arguments() {
  manifest=$(dirname "$0")/handlers.yaml namespace="" server_pod="" timeout=600 strict="" no_check="" breaking=""
  keep_in_flight="" accepted=()
  local operands=()
  while (($# > 0)); do
    case $1 in
      --manifest) manifest=${2:?--manifest requires a file} && shift ;;
      --namespace) namespace=${2:?--namespace requires a name} && shift ;;
      --exec) server_pod=${2:?--exec requires a pod} && shift ;;
      --timeout) timeout=${2:?--timeout requires a number} && shift ;;
      --accept) accepted+=("--accept=${2:?--accept requires a name}") && shift ;;
      --keep-in-flight) keep_in_flight=yes ;;
      --strict) strict=yes ;;
      --no-check) no_check=yes ;;
      --breaking) breaking=yes ;;
      --help | -h) echo "$USAGE" && exit ;;
      -*) fail "Unknown option $1. To list the options, use --help." 2 ;;
      *) operands+=("$1") ;;
    esac
    shift
  done
  action=${operands[0]:-} application=${operands[1]:-} version=${operands[2]:-} image=${operands[3]:-} name=""
  case $action/${#operands[@]} in
    deploy/4)
      [[ $version =~ ^[A-Za-z0-9][A-Za-z0-9._+@/:-]{0,99}$ ]] ||
        fail 'VERSION must have 1 to 100 letters, digits or "._+@/:-", and start with a letter or digit.' 2
      [[ -n $image ]] || fail "IMAGE is empty." 2
      ;;
    prune/2) ;;
    *) fail "Invalid arguments."$'\n'"$USAGE" 2 ;;
  esac
  [[ $application =~ ^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$ ]] ||
    fail "APPLICATION must be a lowercase DNS label of up to 40 characters that starts with a letter." 2
  [[ $timeout =~ ^[1-9][0-9]*$ ]] || fail "--timeout must be a positive number of seconds." 2
  [[ -z $strict || -z $no_check ]] || fail "--strict and --no-check cannot be used together." 2
  [[ -n $server_pod${HOLDFAST_ADMIN_URL:-} ]] || fail "No server is specified. Use --exec, or set HOLDFAST_ADMIN_URL." 2
}

kube() {
  kubectl ${namespace:+"--namespace=$namespace"} "$@"
}

admin() {
  if [[ -n $server_pod ]]; then kube exec "$server_pod" -- holdfast "$@"; else holdfast "$@"; fi </dev/null
}

sha256() {
  if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi
}

# Sets the Lease's holder to $3, if the field at path $1 still has the value $2.
update_lock() {
  kube patch lease "$lease" --type=json --patch="[
    {\"op\": \"test\", \"path\": \"$1\", \"value\": \"$2\"},
    {\"op\": \"add\", \"path\": \"/spec\", \"value\": {
      \"holderIdentity\": \"$3\", \"leaseDurationSeconds\": $LEASE_SECONDS,
      \"renewTime\": \"$(date -u +%Y-%m-%dT%H:%M:%S.000000Z)\"}}]" >/dev/null
}

# A Lease has expired if this run has seen no renewal for its duration, so the clocks of different machines need not agree.
acquire_lock() {
  lease=$application-deploy-handlers run_id=$HOSTNAME-$$-$RANDOM$RANDOM
  local deadline=$((SECONDS + timeout)) failures=0 seen="" seen_at=0 announced="" fields revision duration holder error
  while true; do
    fields=$(kube get lease "$lease" --ignore-not-found \
      --output='jsonpath={.metadata.resourceVersion} {.spec.leaseDurationSeconds} {.spec.holderIdentity}')
    read -r revision duration holder <<<"$fields"
    [[ $revision == "$seen" ]] || seen=$revision seen_at=$SECONDS
    if [[ -z $revision ]]; then
      error=$(kube create --filename=- 2>&1 \
        <<<"{\"apiVersion\": \"coordination.k8s.io/v1\", \"kind\": \"Lease\", \"metadata\": {\"name\": \"$lease\"}}") && continue
    elif [[ -z $holder ]] || ((SECONDS - seen_at > duration)); then
      error=$(update_lock /metadata/resourceVersion "$revision" "$run_id" 2>&1) && break
    else
      [[ $holder == "$announced" ]] || echo "Waiting for the run $holder, which holds the Lease $lease."
      announced=$holder failures=0
      ((SECONDS < deadline)) || fail "Another run is still deploying $application. Nothing was changed."
      sleep "$POLL_SECONDS"
      continue
    fi
    # A write also fails if another run was faster. The next iteration then finds that run.
    ((++failures < 3)) || fail "Cannot acquire the Lease $lease: $error"
  done
  renew_lock_periodically >/dev/null 2>&1 &
  renewer=$!
  trap release_lock EXIT
  # Bash runs this trap after the current command, so that command still has the lock.
  trap 'exit 1' HUP INT TERM
}

renew_lock_periodically() {
  trap 'kill $!; exit' TERM
  while true; do
    sleep "$RENEW_SECONDS" &
    wait $!
    kill -0 $$ || exit
    update_lock /spec/holderIdentity "$run_id" "$run_id" || true
  done
}

# Call this before each change, because a stalled run may have lost the lock.
require_lock() {
  update_lock /spec/holderIdentity "$run_id" "$run_id" || fail "Cannot renew the Lease $lease. Run the command again."
}

release_lock() {
  kill "$renewer" 2>/dev/null || true
  update_lock /spec/holderIdentity "$run_id" "" 2>/dev/null || true
}

set_state() {
  require_lock
  kube label service "$1" --overwrite "holdfast/state=$2" >/dev/null
}

# Sets name, url and objects. The name depends on the pod template, so different code never replaces the code at an address.
render_version() {
  local template hash
  template=$(kube create --dry-run=client --validate=false --filename="$manifest" --output=json |
    jq --slurp 'map((.items // [.])[]) | sort_by(.kind) | reverse')
  jq --exit-status 'map(.kind) == ["Service", "Deployment"]' <<<"$template" >/dev/null ||
    fail "$manifest must contain exactly one Service and one Deployment. Apply other objects separately." 2
  namespace=$(jq --exit-status --raw-output '.[0].metadata.namespace' <<<"$template")
  # The template's own selector is removed from the pods. A Service that was applied from the same file would route to them.
  template=$(jq --arg version "$version" --arg image "$image" '
    (.[0].spec.selector // {} | keys | map([.])) as $selector
    | .[1].spec.template.metadata.labels |= delpaths($selector)
    | .[1].spec.template.spec.containers[0] |= (.image = $image
      | .env = [{name: "HOLDFAST_RELEASE", value: $version}] + (.env // [] | map(select(.name != "HOLDFAST_RELEASE"))))
  ' <<<"$template")
  hash=$(jq --compact-output --sort-keys --arg owner "$namespace/$application" \
    '[$owner, .[0].spec.ports, .[1].spec.template]' <<<"$template" | sha256)
  name=$(jq --null-input --raw-output --arg text "$application-$version" --arg hash "${hash:0:10}" \
    '"\($text[:41])-\($hash)" | ascii_downcase | gsub("[^a-z0-9]+"; "-")')
  url=http://$name.$namespace.svc:$(jq '.[0].spec.ports[0].port' <<<"$template")
  objects=$(jq --arg application "$application" --arg name "$name" '
    {"holdfast/application": $application, "holdfast/version": $name} as $labels
    | map(.metadata.name = $name | .metadata.labels += $labels)
    | .[0].spec.selector = $labels
    | .[1].spec.selector = {matchLabels: $labels}
    | .[1].spec.template.metadata.labels += $labels
  ' <<<"$template")
}

# Sets versions to the application's versions, each with the server's deployments at its address.
load_versions() {
  local services deployments
  services=$(kube get services --selector="holdfast/application=$application,holdfast/version" --output=json)
  deployments=$(admin deployments list --json) || fail "Cannot list the server's deployments. Run the command again when it responds."
  versions=$(jq --slurp "$JQ_HOST"'
    .[1] as $deployments | .[0].items | map(.metadata.name as $name | select(.metadata.labels["holdfast/version"] == $name)
      | {name: $name, state: .metadata.labels["holdfast/state"], deployments: ($deployments | map(select(host == $name)))})
  ' <<<"$services$deployments")
}

# Sets routes to the services whose new calls go to one of the versions.
load_routes() {
  routes=$(admin services list --json) || fail "Cannot list the server's services. Run the command again when it responds."
  routes=$(jq --slurp '[.[0][].deployments[].id] as $ids | .[1] | map(select(.deployment | IN($ids[])))' <<<"$versions$routes")
}

start_version() {
  echo "Starting $application $version as $name."
  require_lock
  # With a single command, kubectl would create the Deployment even if the Service was rejected.
  jq '.[0]' <<<"$objects" | kube apply --filename=-
  jq '.[1]' <<<"$objects" | kube apply --filename=-
  kube rollout status "deployment/$name" --timeout="${timeout}s" ||
    fail "The pods of $name are not ready. Routing is unchanged. Run: kubectl describe pods -n $namespace -l holdfast/version=$name"
}

# Sets plan to the dry run of the registration. A Service accepts connections slightly later than its pods become ready.
plan_registration() {
  local deadline=$((SECONDS + timeout)) error
  local dry_run=(deployments register "$url" --release "$version" --dry-run --force --no-check ${breaking:+--breaking})
  plan=$(admin "${dry_run[@]}" --json 2>/dev/null) && return
  echo "Waiting for the server to accept $url."
  until error=$(admin "${dry_run[@]}" --json 2>&1 >/dev/null); do
    if [[ $error != *'"error":"deployment-unreachable"'* ]] || ((SECONDS >= deadline)); then
      admin "${dry_run[@]}" || fail "The server did not accept $name. Routing is unchanged."
    fi
    sleep "$POLL_SECONDS"
  done
  plan=$(admin "${dry_run[@]}" --json)
}

require_keep_in_flight() {
  local help
  help=$(admin check --help) || fail "Cannot run holdfast${server_pod:+ in the pod $server_pod}. Nothing was changed."
  [[ $help == *--keep-in-flight* ]] ||
    fail "--keep-in-flight requires Holdfast 0.7 or later, but holdfast${server_pod:+ in the pod $server_pod} is older. Nothing was changed.
Upgrade Holdfast, or remove the option." 2
}

# Checks one service at a time, because an unfiltered check fails on the invocations of other applications.
check_version() {
  local services service advice="To deploy anyway, use --no-check."
  [[ -n $keep_in_flight ]] || advice="If only steps have changed, use --keep-in-flight. $advice"
  services=$(jq --raw-output '.changes[].service' <<<"$plan")
  if [[ -n $strict ]]; then
    load_routes
    services=$({ echo "$services" && jq --raw-output '.[].name' <<<"$routes"; } | sort -u)
  fi
  for service in $services; do
    echo "Checking the service $service."
    admin check "$url" --service="$service" ${strict:+--strict} ${keep_in_flight:+--keep-in-flight} ${accepted[@]+"${accepted[@]}"} ||
      fail "The check of $name failed. Routing is unchanged. $advice"
  done
}

route_to_version() {
  local id changes
  id=$(jq --raw-output '.deployment.id // ""' <<<"$plan")
  changes=$(jq '.changes | map(select(.change != "unchanged")) | length' <<<"$plan")
  if ((changes > 0)) && [[ -z $no_check ]]; then check_version; fi
  set_state "$name" registered
  if [[ -z $id ]]; then
    admin deployments register "$url" --release "$version" ${breaking:+--breaking}
  elif ((changes > 0)); then
    # Registering a known address again would not route calls to it.
    admin deployments activate "$id" ${breaking:+--breaking}
  fi
}

verify_routing() {
  local missing
  missing=$(jq --slurp --raw-output --arg name "$name" '
    [.[0][] | select(.name == $name).deployments[].id] as $ids
    | [.[1].changes[].service] - [.[2][] | select(.deployment | IN($ids[])).name] | join(", ")
  ' <<<"$versions$plan$routes")
  [[ -z $missing ]] || fail "$name was registered, but receives no calls to $missing.
If a service is retired, delete it from the code, or run holdfast services reinstate NAME. Then deploy again."
  echo "New calls go to $application $version at $url."
}

# Sets targets to the IDs of the deployments that a rollback may need. For each service, these are the previous release, and
# the earlier releases that holdfast services rollback chooses from: the last healthy one, and the last that is not broken.
load_rollback_targets() {
  local services service history
  services=$(jq --raw-output '.[].name' <<<"$routes")
  targets=""
  for service in $services; do
    history=$(admin services releases "$service" --json) || fail "Cannot read the releases of $service. Run the command again."
    targets+=" "$(jq --raw-output '
      .changes[1].release as $previous | .releases
      | (map(.status) | index("current")) as $current | select($current != null)
      | (.[$current:] | map(select(.status == "standby"))) as $earlier
      | (.[] | select(.id == $previous)),
        first($earlier[] | select(.health == "healthy")),
        first($earlier[] | select(.health == "healthy" or .health == "unproven"))
      | .deployment
    ' <<<"$history")
  done
}

# The server decides whether a deployment is in use: without --force, it rejects the removal.
unregister_drained() {
  local rows services object id status invocations waiting
  rows=$(jq --raw-output \
    '.[] | .name as $name | .deployments[] | [$name, .id, .status, .activeInvocations, .waitingCalls // 0] | @tsv' <<<"$versions")
  [[ -n $rows ]] || return 0
  if [[ $rows == *$'\tdrained\t'* ]]; then load_rollback_targets; fi
  while read -r object id status invocations waiting; do
    if [[ $status == active ]]; then
      services=$(jq --raw-output --arg id "$id" 'map(select(.deployment == $id).name) | join(", ")' <<<"$routes")
      echo "Keeping $object ($id): it receives new calls to $services."
    elif [[ $status != drained ]]; then
      echo "Keeping $object ($id): it is $status (in-flight invocations: $invocations, waiting calls and batches: $waiting)."
    elif [[ $targets == *"$id"* ]]; then
      echo "Keeping $object ($id): it is a rollback target."
    else
      set_state "$object" removing
      admin deployments remove "$id" || {
        (($? == EXIT_CONFLICT)) || fail "Cannot remove the deployment $id. Run the command again."
        set_state "$object" registered
        echo "Keeping $object ($id): it is in use again."
      }
      load_versions
    fi
  done <<<"$rows"
}

delete_unregistered() {
  local names object
  names=$(jq --raw-output --arg name "$name" \
    '.[] | select(.deployments == [] and .state != "registered" and .name != $name) | .name' <<<"$versions")
  for object in $names; do
    require_lock
    kube delete deployment "$object" --ignore-not-found
    kube delete service "$object" --ignore-not-found
  done
}

prune() {
  unregister_drained
  delete_unregistered
  jq --raw-output --arg application "$application" --arg option "${namespace:+ -n $namespace}" '
    if . == [] then "The namespace has no versions of \($application)."
    else .[] | select(.deployments == [] and .state == "registered")
      | "Keeping \(.name): this server does not list it. If no server uses it, run: kubectl delete deployment,service \(.name)\($option)"
    end
  ' <<<"$versions"
}

parse_arguments "$@"
if [[ $action == deploy ]]; then render_version; fi
if [[ $action == deploy && -n $keep_in_flight && -z $no_check ]]; then require_keep_in_flight; fi
acquire_lock
if [[ $action == deploy ]]; then
  # The pods of a failed attempt may occupy the capacity that this version needs.
  load_versions
  delete_unregistered
  start_version
  plan_registration
  route_to_version
fi
load_versions
load_routes
if [[ $action == deploy ]]; then verify_routing; fi
prune
