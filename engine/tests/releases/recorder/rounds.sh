# shellcheck shell=bash
# The part of the scenario that has drops, with their slots, quotas, draws and carts.

declare -A kept

# put_drop NAME LINE…: writes NAME.toml, and applies it.
put_drop() {
    printf '%s\n' "drop = '$1'" "each_product.hold = '7d'" "${@:2}" >"$1.toml"
    change apply "$1.toml" --yes
}

# pay CART ARGUMENTS…
pay() {
    expect reserved cart hold "$@" --revision 1
    expect confirmed cart confirm "$@"
}

# write_old_round YEAR: when the directory is recorded, `daily` is in its third slot. The paid carts of
# the first one are folded, and the cart `slow` still holds.
write_old_round() {
    put_drop daily "time_zone = 'Asia/Tokyo'" "opens = '$1-01-01 09:00'" "closes = '$1-02-01 00:00'" \
        "slots = ['09:00-21:00']" 'unpaid_holds = 1' 'key_limits.card = { limit = 2, keep_count = true }' \
        "capacities.HALL = { stock = 'unlimited', quota = 1 }" 'products.SEAT.contains = { HALL = 1 }' \
        "products.TEE = { stock = 30, quota = 5, limit = 2, title = 'Shirt' }" \
        'products.HAT = { stock = 30, quota = 6 }'
    pay folded TEE=2 SEAT --user ada
    pay swapped TEE --user ben
    change exchange 'swapped#1' --for HAT --id SWAP-4
    expect reserved cart hold slow TEE --user cem --revision 1
}

write_rounds() {
    write_carts
    write_draws
    write_stopped_drops
    change product put TARGET --stock 3
    change product set-stock TARGET 8 --id STOCK-1
    change product close TARGET
}

write_carts() {
    pay paid TEE=2 SEAT --user ada
    change exchange 'paid#1' TEE --for HAT --id SWAP-5
    change return 'folded#1' TEE --id RETURN-4
    expect reserved cart hold edited TEE --user guest-4 --revision 1 --note gift
    expect reserved cart hold edited TEE=2 HAT --user dot --revision 5
    expect reserved cart hold emptied HAT --user eli --revision 1
    expect cancelled cart hold emptied --user eli --revision 2
    pay erased HAT=2 --user flo --key "$(card 7)"
    change forget flo
}

# The draw of `raffle` has admitted gil and hub. Those of `coming` and of its trial are hours away.
write_draws() {
    local user room="waiting_room = { wave = '500ms', ticket_time = '1d', absence = '1h' }"
    put_drop raffle "$room" 'products.PRIZE = { stock = 9, quota = 2, limit = 1 }'
    for user in gil hub; do join raffle "$user"; done
    change drop start raffle --yes
    for user in gil hub; do
        expect admitted line claim raffle --user "$user" --place "${kept[place$user]}" --wait 1m
        keep "ticket$user" ticket
    done
    expect reserved cart hold won PRIZE --user gil --revision 1 --ticket "${kept[ticketgil]}"
    put_drop coming "$room" "opens = '2200-03-01T10:00Z'" \
        "products.NEXT = { stock = 9, presale = 3, tiers.1 = { early = '1h', set_aside = 2 } }"
    join coming ivy --tier 1
    change drop postpone coming --delay 30m --yes
    change drop try coming --tester tess --wait 5h --length 9h --yes
}

write_stopped_drops() {
    local name
    for name in paused ended called-off; do
        put_drop "$name" "products.${name^^} = { stock = 9, quota = 4 }" '[waiting_room]'
        change drop start "$name" --yes
        change door off "$name" --yes
        expect reserved cart hold "$name" "${name^^}" --user jan --revision 1
    done
    change drop pause paused --message Soon
    change drop end ended --yes
    change drop call-off called-off --yes
}

write_rounds_after_backup() {
    pay late TEE --user oz
    change drop resume paused
}

# The quota in these rows is that of one slot, beside the sales of all.
report_results() { only='del(.by_product[].quota)' step - drop results daily; }

report_rounds() {
    local name
    report_results
    for name in daily coming paused; do step - drop show "$name"; done
    for name in 'folded#1' 'edited#1' SWAP-4 SWAP-5; do step - show "$name"; done
    step - product show TEE
    step - line list coming
    step - line verify raffle --place "${kept[placehub]}"
    apply unchanged daily.toml
    apply differs coming.toml --dry-run
}

continue_rounds() {
    step confirmed cart confirm slow TEE --user cem
    step changed cart hold edited TEE --user dot --revision 4
    step confirmed cart confirm edited TEE=2 HAT --user dot
    step 'done' exchange 'paid#1' TEE --for HAT --id SWAP-5
    step 'done' return 'folded#1' SEAT --id NEW-40
    step limit_reached cart hold new-1 TEE=2 --user ada --revision 1
    step limit_reached cart hold emptied HAT --user eli --revision 3
    step limit_reached cart hold new-2 HAT --user kai --revision 1 --key "$(card 7)"
    step insufficient cart hold new-3 HAT=3 --user kai --revision 1
    step insufficient cart hold new-4 SEAT --user kai --revision 1
    step confirmed cart confirm won PRIZE --user gil
    step reserved cart hold new-5 PRIZE --user hub --revision 1 --ticket "${kept[tickethub]}"
    step queueing line claim coming --user ivy --place "${kept[placeivy]}"
    step not_open cart hold new-6 PAUSED --user kai --revision 1
    step closed cart hold new-7 ENDED --user kai --revision 1
    step confirmed cart confirm ended ENDED --user jan
    step cancelled cart confirm called-off CALLED-OFF --user jan
    step 'done' product set-stock TARGET 8 --id STOCK-1
    report_results
}
