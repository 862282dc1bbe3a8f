# shellcheck shell=bash
# What a recorded data directory contains, and which commands show that it is whole. When a release
# adds a kind of data, add it to `write_state` and to `report`, or to their parts in the
# other scripts.

# The ids, tickets and places of the scenario, by their names.
declare -A kept

keep() { kept[$1]=$(field "$2"); }

# buy NAME PRODUCT USER [FLAGS…]: reserves with an id that has a time, and keeps this id.
buy() {
    expect reserved reserve "$2" --user "$3" "${@:4}"
    keep "$1" id
}

# ticket NAME KEY USER [FLAGS…]
ticket() {
    change sale ticket drop --key "$2" --key-file "$2.key" --user "$3" --valid-for 6d "${@:4}"
    keep "$1" ticket
}

# Sales that are older than the retention time when the directory is recorded.
write_history() {
    change product put 1 --stock 100 --hold 7d
    change product put 2 --stock 10 --per-user-limit 2 --hold 7d
    buy folded 2 1 --quantity 2
    change confirm "${kept[folded]}"
    buy forgotten 1 1
    change cancel "${kept[forgotten]}"
}

# A folded order answers as before, so only the number of purchase records shows it.
has_folded() {
    curl -sSf --oauth2-bearer "$(cat admin.token)" "$SLUICE_OPS/metrics" |
        awk '$1 == "sluice_ledger_purchase_records" { count = $2 } END { exit count < 14 }'
}

# write_state YEAR: each kind of command that a log entry can contain.
write_state() {
    wait_until has_folded
    change limits --records-max 20000000 --outcome-retention 36h
    write_products
    write_reservations
    write_sales
    write_bans
    write_lines
    write_orders
    write_customers
    write_rounds
    write_purchases
    write_waiting_carts "$1"
    write_exceptions "$1"
    write_groups
}

write_products() {
    change product put 3 --unlimited --hold 7d
    change product put 4 --stock 1
    buy last 4 2
    change confirm "${kept[last]}"
    change product seal 4
    change product put 5 --stock 5
    buy retired 5 2
    change confirm "${kept[retired]}"
    change product put 5 --keep-stock --closes +1ms
    wait_until sluice product retire 5
    change product put 6 --stock 5 --hold 100ms
    change product put 7 --stock 5 --opens 2250-01-01T00:00Z --closes 2251-01-01T00:00Z
    change product restock 1 20 --id "$(number 1)"
    change product write-off 1 5 --id "$(number 2)"
}

write_reservations() {
    buy held 1 3 --quantity 3
    buy numbered 3 3 --quantity 1000 --id "$(number 3)"
    buy sold 2 4 --quantity 2
    change confirm "${kept[sold]}"
    buy cancelled 1 5
    change cancel "${kept[cancelled]}" --reason 9
    buy expired 6 6
    buy late 6 7
    wait_until shows '.held == 0' product show 6
    change confirm "${kept[late]}"
    kept[refused]=$(timed 4) kept[cancelled_first]=$(timed 5) kept[resolved_first]=$(timed 6)
    expect limit_reached reserve 2 --user 4 --id "${kept[refused]}"
    sluice cancel "${kept[cancelled_first]}" >/dev/null || true
    sluice resolve "${kept[resolved_first]}" >/dev/null || true
}

write_sales() {
    local key
    change sale put drop --tickets required --user-rate 100/s --sale-rate 2000/s --closes +30d
    for key in 1 2 3; do change sale key add drop "$key" --key-file "$key.key" --generate; done
    change product put 10 --stock 10 --per-user-limit 1 --hold 7d
    change sale product add drop 10
    change sale product add drop 7
    change sale product remove drop 7 --yes
    change product tier set 10 1 --early 1h --per-user-limit 3 --set-aside 8 --set-aside-until +20d
    change product tier set 10 2 --per-user-limit 5
    change product tier remove 10 2
    change sale open drop
    ticket member 1 10 --tier 1
    ticket public 2 11
    ticket single_use 2 12 --single-use
    ticket removed_key 3 13
    ticket no_units 2 14
    change sale key remove drop 3 --yes
    buy member_hold 10 10 --quantity 2 --ticket "${kept[member]}"
    buy single_use_hold 10 12 --ticket "${kept[single_use]}"
    change sale put slow --user-rate 1/h
    change product put 11 --stock 10 --hold 7d
    change sale product add slow 11
    change sale open slow
    change sale put closed
    change product put 12 --stock 10
    change sale product add closed 12
    change sale open closed
    change sale close closed
    change sale put removed
    change line put removed
    change line remove removed --yes
    change sale remove removed --yes
}

write_bans() {
    buy banned 1 20
    change ban add 20 --reason 3 --cancel
    change ban add 21 --until +20d --reason 4
    change ban add 22
    change ban remove 22
}

# join SALE USER [FLAGS…]
join() {
    change line join "$1" --user "$2" "${@:3}"
    keep "place$2" place
}

# The line of `queue` has promised or sold all units, and that of `later` has not started.
write_lines() {
    local user claims=()
    change sale put later --opens +30d
    change product put 21 --stock 3 --per-user-limit 1
    change sale product add later 21
    change line put later --early-until +20d --beacon drand-quicknet
    join later 40
    join later 41 --tier 1
    change sale put queue --opens +30d
    change product put 20 --stock 3 --per-user-limit 1 --hold 7d
    change sale product add queue 20
    change line put queue --wave 2s --ticket-time 1d
    join queue 30
    join queue 31
    change line put queue --early-until +1s --beacon lottery --beacon-round 5 --beacon-time +3s
    wait_until sluice line value queue "$(number 7)$(number 8)"
    change sale open queue
    for user in 30 31; do
        expect admitted line claim queue --user "$user" --place "${kept[place$user]}" --wait 1m &
        claims+=($!)
    done
    for user in "${claims[@]}"; do wait "$user"; done
    join queue 32
    join queue 33
    for user in 30 31 32; do
        expect admitted line claim queue --user "$user" --place "${kept[place$user]}" --wait 1m
        keep "ticket$user" ticket
    done
    buy admitted_hold 20 30 --ticket "${kept[ticket30]}"
    change line put queue --wave 500ms
    expect queueing line claim queue --user 33 --place "${kept[place33]}"
}

# post PATH JSON: sends a request of a consumer to the HTTP port, and sets `answer`.
post() {
    answer=$(curl -sS --fail-with-body --oauth2-bearer "$(cat admin.token)" --json "$2" "${http:?}/v1/$1") ||
        fail "$1: $answer"
}

# The group `mail` has a member, has acknowledged some events, and has two dead letters left.
write_groups() {
    local letters=()
    change group create mail --kind reserved,confirmed --product 1 --product 2 --max-attempts 3 \
        --retry-delay 2s --session-timeout 1h --max-lag 100000 --max-backlog 200000
    while [ ${#letters[@]} -lt 4 ]; do
        post groups/mail/members/1/poll '{}'
        letters+=("$(field 'events[0].sequence')")
        post groups/mail/nak "$(jq -c '{receipt, sequence: .events[0].sequence, cause: 77, permanent: true}' <<<"$answer")"
    done
    post groups/mail/members/1/poll '{}'
    post groups/mail/ack "$(jq -c '{receipt, upto: .events[0].sequence}' <<<"$answer")"
    change dead drop mail "${letters[0]}"
    change dead redrive mail "${letters[1]}"
    change group create audit --from end --dead-letter-cancel-reason 8
    change group seek audit --to 12 --yes
    change group create removed
    change group remove removed --yes
}

# Reads everything, repeats old requests, uses old tickets and places, and sells.
report() {
    report_state
    report_orders
    report_customers
    report_rounds
    report_purchases
    report_waiting_carts
    report_exceptions
    restart TERM
    report_retries
    report_access
    step - confirm "${kept[held]}"
    step - cancel "${kept[member_hold]}" --reason 2
    step - confirm "${kept[expired]}"
    step reserved reserve 1 --user 50 --id "$(number 50)" --token-file shop.token
    step - confirm "$(number 50)" --token-file shop.token
    continue_orders
    continue_customers
    continue_rounds
    continue_purchases
    continue_waiting_carts
    continue_exceptions
    restart KILL
    step - product list
    step - product show 10
    step - digest --at "$(last_event)"
    # A definition and the detail of an offer can contain a time.
    only='del(.index, .time, .time_ms, .deadline_ms, .definition)
        | if .kind == "joined" and .reference then del(.line_id, .line_id_str) else . end' \
        step - tail --from "$((${last_sequence:?} + 1))" --no-follow
}

report_state() {
    local name
    step - tail --from beginning --no-follow
    step - digest --at "${last_sequence:?}"
    step - limits
    step - product list
    for name in 5 7 10; do step - product show "$name"; done
    for name in held sold cancelled expired late banned; do step - show "${kept[$name]}"; done
    step - sale list
    for name in drop slow; do step - sale show "$name"; done
    step - sale product list drop
    step - ban list
    for name in later queue; do step - line show "$name"; done
    step - line verify queue --place "${kept[place31]}"
    for name in mail audit; do step - group show "$name"; done
    step unknown_group group show removed
    step - dead list mail
    step - account list --file accounts.toml
}

report_retries() {
    step reserved reserve 1 --user 3 --quantity 3 --id "${kept[held]}"
    step reserved reserve 3 --user 3 --quantity 1000 --id "${kept[numbered]}"
    step id_conflict reserve 1 --user 4 --id "${kept[held]}"
    step - reserve 2 --user 4 --quantity 2 --id "${kept[sold]}"
    step - reserve 1 --user 5 --id "${kept[cancelled]}"
    step - reserve 6 --user 6 --id "${kept[expired]}"
    step too_old reserve 1 --user 1 --id "${kept[forgotten]}"
    step refused_earlier reserve 2 --user 4 --id "${kept[refused]}"
    step - reserve 1 --user 8 --id "${kept[cancelled_first]}"
    step - reserve 1 --user 8 --id "${kept[resolved_first]}"
    step - product restock 1 20 --id "$(number 1)"
    step - product write-off 1 5 --id "$(number 2)"
}

report_access() {
    step limit_reached reserve 2 --user 1 --id "$(number 20)"
    step sold_out reserve 4 --user 9 --id "$(number 21)"
    step - product restock 4 1 --id "$(number 22)"
    step - reserve 5 --user 9 --id "$(number 23)"
    step not_open reserve 7 --user 9 --id "$(number 24)"
    step closed reserve 12 --user 9 --id "$(number 25)"
    step banned reserve 1 --user 20 --id "$(number 26)"
    step banned reserve 1 --user 21 --id "$(number 27)"
    step reserved reserve 1 --user 22 --id "$(number 28)"
    step reserved reserve 11 --user 9 --id "$(number 29)"
    step limited reserve 11 --user 9 --id "$(number 30)"
    step bad_ticket reserve 10 --user 9 --id "$(number 31)"
    step bad_ticket reserve 10 --user 13 --id "$(number 32)" --ticket "${kept[removed_key]}"
    step reserved reserve 10 --user 12 --ticket "${kept[single_use]}"
    step reserved reserve 10 --user 11 --id "$(number 33)" --ticket "${kept[public]}"
    step insufficient reserve 10 --user 14 --id "$(number 34)" --ticket "${kept[no_units]}"
    step reserved reserve 10 --user 10 --id "$(number 35)" --ticket "${kept[member]}"
    step limit_reached reserve 10 --user 10 --id "$(number 36)" --ticket "${kept[member]}"
    step queueing line claim later --user 40 --place "${kept[place40]}"
    step place_passed line claim queue --user 30 --place "${kept[place30]}"
    step admitted line claim queue --user 32 --place "${kept[place32]}"
    step reserved reserve 20 --user 31 --id "$(number 37)" --ticket "${kept[ticket31]}"
    only='{error, stage}' step queueing line claim queue --user 33 --place "${kept[place33]}"
    step - product restock 20 1 --id "$(number 38)"
    only='del(.ticket, .latest, .latest_ms)' step admitted line claim queue --user 33 --place "${kept[place33]}" --wait 1m
    step - product seal 1 --token-file shop.token
}
