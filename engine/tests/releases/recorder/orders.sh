# shellcheck shell=bash
# The part of the scenario that has texts, baskets, returns, draws, counts, imported buyers and pools.

declare -A kept

# Orders that are folded when the directory is recorded. Each was paid, except OLD-5.
#
#   order  user  items                 product
#   OLD-1  ann   2 LIMITED             10 units, at most 2 for each user
#   OLD-2  bob   2 PLAIN               20 units, no limit
#   OLD-3  cy    1 LIMITED, 1 PLAIN
#   OLD-4  dan   3 PLAIN               OLD-RETURN has brought one back before the order was folded
#   OLD-5  eve   1 PLAIN               cancelled
#   OLD-6  fay   1 SEASON              retired later, and its name is used again
write_old_orders() {
    change product put LIMITED --stock 10 --per-user-limit 2 --hold 7d
    change product put PLAIN --stock 20 --hold 7d
    change product put SEASON --stock 5
    expect confirmed basket LIMITED=2 --user ann --id OLD-1 --confirm
    expect confirmed basket PLAIN=2 --user bob --id OLD-2 --confirm
    expect confirmed basket LIMITED PLAIN --user cy --id OLD-3 --confirm
    expect confirmed basket PLAIN=3 --user dan --id OLD-4 --confirm
    change return OLD-4 PLAIN --user dan --id OLD-RETURN
    expect reserved reserve PLAIN --user eve --id OLD-5
    change cancel OLD-5
    expect confirmed basket SEASON --user fay --id OLD-6 --confirm
}

write_orders() {
    write_names
    write_checkouts
    write_counts
    write_imported_buyers
    write_wishes
    write_pool
}

write_names() {
    change product put SEASON --keep-stock --closes +1ms
    wait_until sluice product retire SEASON
    change product put SEASON --stock 7 --reuse-name --hold 7d
    change product put 'Größe/42' --stock 10 --hold 1d --max-hold-age 7d --late-confirms no
    expect reserved reserve 'Größe/42' --user 007 --id 2200-1 --note für-dich --hold 2d \
        --traceparent 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
    change extend 2200-1 --until +3d
    change ban add mallory --reason 5
}

write_checkouts() {
    local product
    for product in SIZE-S SIZE-M KIT PAD; do change product put "$product" --stock 10 --hold 7d; done
    change product draw KIT PAD=2
    change sale put sizes
    change sale limit sizes 2
    change sale product add sizes SIZE-S SIZE-M
    change sale open sizes
    expect reserved basket SIZE-S KIT --user gus --id CART-1 --note gift
    expect reserved change CART-1 SIZE-M=2 KIT=2 --user gus --order-version 2
    expect confirmed confirm CART-1 --order-version 2
    change return CART-1 KIT --user gus --id RETURN-1
    change return CART-1 SIZE-M --user gus --id RETURN-2 --write-off --keep-limit
    expect reserved basket SIZE-S PAD --user hal --id CART-2
    expect insufficient change CART-2 SIZE-S PAD=99 --user hal --order-version 2
    expect reserved basket SIZE-S PAD --user ida --id CART-3
    change cancel CART-3 --reason 6
    expect limit_reached basket SIZE-S=2 SIZE-M --user ida --id CART-4
}

# SHORT has 3 held units, and a count has found only 2.
write_counts() {
    change product put SHORT --stock 5 --hold 7d
    expect reserved reserve SHORT --user jo --id SHORT-1 --quantity 2
    expect reserved reserve SHORT --user kim --id SHORT-2
    change product count SHORT 2 --id COUNT-1
}

write_imported_buyers() {
    local port=$((RANDOM % 10000 + 20000))
    local redis=(redis-cli -e -h "${network:?}.9" -p "$port")
    start redis redis-server --bind "$network.9" --port "$port" --save '' --protected-mode no
    wait_until "${redis[@]}" SET stock:MOVED 4
    "${redis[@]}" SADD buyers:MOVED lea 8 >/dev/null
    change product import-redis "redis://$network.9:$port" --per-user-limit 1 --hold 7d \
        --stock-key 'stock:{product}' --buyers-key 'buyers:{product}'
    stop redis TERM
}

# In the line of `wishes`, max has a ticket for a named product, and ned has given his back.
write_wishes() {
    local user
    change sale put wishes
    change product put WANTED --stock 2 --hold 7d
    change sale product add wishes WANTED
    change line put wishes --wave 500ms --ticket-time 1d
    change sale open wishes
    for user in max ned; do
        join wishes "$user"
        expect admitted line claim wishes --user "$user" --place "${kept[place$user]}" --item WANTED --wait 1m
        keep "ticket$user" ticket
    done
    change line leave wishes --user ned --place "${kept[placened]}"
}

# The pool `packers` has the confirms of LIMITED and PLAIN. Of the first three, it has acknowledged
# only the second, which is that of OLD-2.
write_pool() {
    change group create packers --pool --kind confirmed --product LIMITED --product PLAIN
    post 'pools/packers/workers/one/take?limit=3' '{}'
    post pools/packers/ack "$(jq -c '{sequences: [.events[1].sequence]}' <<<"${answer:?}")"
}

# What only the order table has after a restore.
write_after_backup() {
    expect confirmed basket KIT PLAIN --user oz --id LATE-1 --confirm
    change return LATE-1 PLAIN --user oz --id RETURN-3
    expect reserved reserve LIMITED --user oz --id LATE-2 --quantity 2
}

report_orders() {
    local name
    for name in SEASON KIT SHORT MOVED 'Größe/42'; do step - product show "$name"; done
    for name in 2200-1 CART-1 CART-2 CART-3; do step - show "$name"; done
    only='{outcome, id, product, note} | del(.[] | nulls)' step - reservations --user 007
    step - sale show sizes
    step - line show wishes
    step - group show packers
}

# Repeats old requests, meets old limits, and ends old orders.
continue_orders() {
    step reserved reserve 'Größe/42' --user 007 --id 2200-1
    step reserved basket SIZE-S PAD --user hal --id CART-2
    step 'done' return CART-1 KIT --user gus --id RETURN-1
    step 'done' return OLD-4 PLAIN --user dan --id OLD-RETURN
    only='{ok, outcome}' step - product count SHORT 2 --id COUNT-1
    step banned reserve PLAIN --user mallory --id NEW-1
    step limit_reached reserve LIMITED --user ann --id NEW-2
    step limit_reached reserve SIZE-S --user gus --id NEW-3
    step limit_reached reserve MOVED --user lea --id NEW-4
    step limit_reached reserve MOVED --user 8 --id NEW-5
    step bad_ticket reserve WANTED --user ned --id NEW-6 --ticket "${kept[ticketned]}"
    step reserved reserve WANTED --user max --id NEW-7 --ticket "${kept[ticketmax]}"
    step not_sold return CART-1 KIT=2 --user gus --id NEW-8
    step 'done' return CART-1 --user gus --id NEW-9
    step 'done' return OLD-1 LIMITED --user ann --id NEW-10
    step 'done' return OLD-2 PLAIN=2 --user bob --id NEW-11
    step reserved reserve LIMITED --user ann --id NEW-12
    step reserved change CART-2 SIZE-M KIT --user hal --order-version 3
    step confirmed confirm CART-2 --order-version 3
    step confirmed confirm SHORT-1
    step cancelled confirm SHORT-2
}

report_backup() {
    local name
    step - tail --from beginning --no-follow
    only='{hash, products}' step - digest
    step - product list
    step - sale show sizes
    step - ban list
    report_results
    only='del(.obstacle)' report_lists
    for name in packers mail; do only='{cursor, dead_letters}' step - group show "$name"; done
}

report_restored() {
    only='del(.gap)' step - tail --from beginning --no-follow
    step - product list
    step - show LATE-1
    step - group show postgres-sink
    step - ban show zed
    report_results
    report_carts
    step confirmed cart confirm late TEE --user oz
    restart TERM
    continue_restored_purchases
    continue_restored_lists
    step limit_reached reserve LIMITED --user oz --id NEW-1
    step 'done' return LATE-1 PLAIN --user oz --id RETURN-3
    step limit_reached reserve CARDED --user abe --id NEW-3 --key "$(card 5)"
    step confirmed confirm LATE-2
    step 'done' return LATE-1 --user oz --id NEW-2
    restart KILL
    step - product list
}
