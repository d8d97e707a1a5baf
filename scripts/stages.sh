# Sourced by `run` and `explore`. A failed stage fails the run; later stages still run, so one run shows every failure.

ran=()
failed=()
background=()
logs=$(mktemp -d) || exit 1
trap 'rm -r "$logs"' EXIT
trap 'interrupt 130' INT
trap 'interrupt 143' TERM HUP

# Lines of a failed stage's output that the summary repeats.
readonly LINES_AGAIN=80
# Only ends a hang. The longest stage, the system suite of `explore`, takes about 40 minutes on two slow cores.
readonly STAGE_SECONDS_MAX=${MILLRACE_STAGE_SECONDS:-3600}

# interrupt CODE: passes a signal on to the running stages, whose process groups the terminal does not reach.
interrupt() {
  local job
  # The group too: `timeout` passes on no signal that arrives just as it starts its command.
  for job in $(jobs -p); do kill -- "$job" "-$job" 2>/dev/null; done
  exit "$1"
}

# stage NAME COMMAND...: runs the command once, under a heading, and reports how long it took.
stage() {
  local name=$1
  shift
  printf '\n=== %s: %s\n' "$name" "$*"
  local started=$SECONDS
  # No pipe: a process that a stage left running would keep it open, and the run would wait for it.
  timeout --kill-after=10 "$STAGE_SECONDS_MAX" "$@" </dev/null > >(tee "$logs/$name") 2>&1 &
  local group=$!
  if wait "$group"; then
    ran+=("$name $((SECONDS - started))s")
  else
    # `timeout` leads a process group and sends it SIGTERM, but waits only for the command itself.
    kill -KILL -- "-$group" 2>/dev/null
    local outcome=FAILED
    ((SECONDS - started < STAGE_SECONDS_MAX)) || outcome='TIMED OUT'
    ran+=("$name $outcome $((SECONDS - started))s")
    failed+=("$name")
  fi
  printf '=== %s\n' "${ran[-1]}"
}

# start_stage NAME COMMAND...: runs a stage beside the following ones.
start_stage() {
  (
    trap 'interrupt 143' TERM HUP
    ran=()
    failed=()
    stage "$@" >"$logs/$1.report"
    echo "${ran[0]}" >"$logs/$1.result"
    ((${#failed[@]} == 0))
  ) &
  background+=("$! $1")
}

# Waits for the stages that `start_stage` began, and prints their output.
finish_stages() {
  local entry pid name
  for entry in "${background[@]}"; do
    read -r pid name <<<"$entry"
    wait "$pid" || failed+=("$name")
    cat "$logs/$name.report"
    ran+=("$(cat "$logs/$name.result")")
  done
  background=()
}

# Prints the summary. Fails if a stage failed.
summarize() {
  local name joined
  for name in ${failed[@]+"${failed[@]}"}; do
    printf '\n=== last output of %s\n' "$name"
    tail -n "$LINES_AGAIN" "$logs/$name"
  done
  joined=$(printf ', %s' "${ran[@]}")
  printf '\nran in %ss: %s\n' "$SECONDS" "${joined:2}"
  ((${#failed[@]} == 0)) && return
  printf 'failed: %s\n' "${failed[*]}"
  return 1
}
