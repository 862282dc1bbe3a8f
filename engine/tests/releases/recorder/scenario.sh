# shellcheck shell=bash
# What a release adds to the data of the last one, and which commands show that all of it is whole.
# When a release adds a kind of data, add it to `write_state`, and to `report_state` or `sell_on`.
#
# Each name ends with the tag of the release, so that it differs from those of earlier releases.
# The user of a cart has the name of this cart.

# The references and tickets of the scenario, by the names of their carts.
declare -A kept
mug=MUG-${tag:?} cup=CUP-$tag boot=BOOT-$tag bag=BAG-$tag rest=REST-$tag
card=card:0000000a-$(printf '%016x' "$(cksum <<<"$tag" | cut -d ' ' -f 1)")

# Sluice extends an offer that no consumer has read, at moments that a test cannot repeat.
read_offers=(group seek offers --to end --yes)

# start_drop NAME LINE…: writes the file of a drop, applies it, and starts the drop.
start_drop() {
    printf '%s\n' "drop = '$1-$tag'" "each_product.hold = '7d'" "${@:2}" >"$1-$tag.toml"
    change apply "$1-$tag.toml" --yes --accept on_sale,offers
    change drop start "$1-$tag" --yes
}

# hold CART ARGUMENTS…
hold() {
    expect reserved cart hold "$1-$tag" --user "$1-$tag" "${@:2}"
    kept[$1]=$(field reference)
}

# buy CART ARGUMENTS…: its payment is pay-CART.
buy() {
    hold "$@"
    expect sold payment settle "${kept[$1]}" "pay-$1"
}

# keep_offer CART: waits for the offer to a waiting cart, and keeps its reference.
keep_offer() {
    wait_until shows '.outcome == "reserved"' cart show "$1-$tag"
    change cart show "$1-$tag"
    kept[$1]=$(field reference)
}

# step_hold OUTCOME CART ARGUMENTS…
step_hold() { step "$1" cart hold "$2-$tag" --user "$2-$tag" "${@:3}"; }

# step_settle OUTCOME CART [PAYMENT]
step_settle() { step "$1" payment settle "${kept[$2]}" "${3:-pay-$2}"; }

# write_state YEAR
write_state() {
    local group
    for group in $(sluice group list | jq -r '.groups[].name'); do change group accept-exchanges "$group"; done
    write_purchases
    write_staff_work
    write_waiting "$1"
    change group create "orders-$tag" --from end
}

write_purchases() {
    start_drop store "payment_hold = '12h'" "slow_payment_hold = '10d'" 'limit = 3' 'key_limits.card = { limit = 3, required = false }' \
        "products.$mug.stock = 60" "products.$cup.stock = 9"
    hold open "$mug=2" "$cup" --note gift --revision 1
    hold edited "$cup"
    hold edited "$mug=2"
    hold debit "$mug" --hold 1h
    change payment notice "${kept[debit]}" --slow
    hold released "$mug"
    expect cancelled cart hold "released-$tag" --user "released-$tag"
    buy bought "$mug=2" "$cup" --key "$card"
    expect refund payment settle "${kept[bought]}" pay-twice
    change payment return "${kept[bought]}" "$mug" --payment pay-bought --id "PARCEL-$tag"
    buy bounced "$mug"
    change payment return "${kept[bounced]}" --failed-payment pay-bounced
    # The attempt a1 is given up, and the cart gets a tag.
    curl -sSf -o /dev/null --oauth2-bearer "$(cat admin.token)" -X PUT "${http:?}/v1/carts/tagged-$tag" \
        -H 'Sluice-Attempt: 00000000000000b2' -H 'Sluice-Given-Up: 00000000000000a1' \
        --json "{\"user\": \"tagged\", \"tag\": 0, \"items\": [{\"product\": \"$mug\", \"quantity\": 1}]}"
}

write_staff_work() {
    buy resized "$mug=2"
    change exchange "resized-$tag#1" "$mug" --for "$cup" --id "SWAP-$tag"
    change staff-order "$cup" --user gwen --staff-reason damaged --id "STAFF-$tag"
    change product restock "$mug" 5 --delivery "NOTE-$tag"
    hold outlaw "$mug"
    change ban add "outlaw-$tag" --reason 3
    buy private "$mug" --note street
    change forget "private-$tag"
    start_drop over "products.$rest.stock = 5"
    buy last "$rest"
    change drop end "over-$tag" --yes
    change drop hand-back "over-$tag" --yes
}

# write_waiting YEAR: `browsing` has a turn, `first` has an offer, and `second` waits for the next one.
# The list ends, so the directory `aged` makes no offers.
write_waiting() {
    local user=browsing-$tag
    start_drop room "products.$boot = { stock = 20, limit = 3 }" \
        "waiting_room = { wave = '500ms', ticket_time = '1d', turn = '2h' }"
    change room join "room-$tag" --user "$user"
    expect admitted room claim "room-$tag" --user "$user" --place "$(field place)" --wait 1m
    hold browsing "$boot" --ticket "$(field ticket)"
    start_drop list "opens = '$1-01-20T00:00Z'" "closes = '$1-02-20T00:00Z'" "waiting_list.answer_time = '2d'" \
        "products.$bag.stock = 1"
    expect waiting cart hold "first-$tag" "$bag" --user "first-$tag" --enter
    keep_offer first
    expect waiting cart hold "second-$tag" "$bag" --user "second-$tag" --enter
    change "${read_offers[@]}"
}

# A restore must bring these changes back from the log, the events or the order table.
write_after_backup() {
    expect sold payment settle "${kept[open]}" pay-open
    change payment return "${kept[open]}" "$mug" --id "LATER-$tag"
    hold recent "$cup"
    change ban add "zed-$tag"
}

# Neither the log nor the order table has this sale. Prints the list of the payment provider.
sell_in_last_instant() {
    local cart=unseen-$tag
    buy unseen "$mug"
    echo payment,state,time,reference,cart,user,items
    echo "pay-unseen,paid,$(env "${clock[@]:?}" date -u +%FT%TZ),${kept[unseen]},$cart,$cart,\"{\"\"$mug\"\": 1}\""
}

# What a restored cluster shows even before it has resumed.
report_stock() {
    step - tail --from beginning --no-follow
    step - product list
    step - ban list
    step - drop results "store-$tag"
    step - drop waiting "list-$tag" --product "$bag"
}

report_carts() {
    local cart
    for cart in ancient bought {open,edited,debit,released,bought,bounced,tagged,private,browsing,recent}-"$tag"; do
        step - cart show "$cart"
    done
}

# Reads the data of all releases.
report_state() {
    local name
    step - digest --at "$(last_event)"
    report_stock
    report_carts
    step - limits
    for name in $(sluice drop list | jq -r '.drops[].name'); do step - drop show "$name"; done
    for name in CART-1 OLD-1 SWAP-1 {SWAP,STAFF}-"$tag"; do step - show "$name"; done
    for name in mail "orders-$tag"; do step - group show "$name"; done
    for name in store room; do apply unchanged "$name-$tag.toml"; done
    step - dead list mail
    step - payment unknown
    step - account list --file accounts.toml
}

# Each answer to a payment is final, and each id takes effect once.
repeat_requests() {
    step_settle sold bought
    step_settle refund bought pay-twice
    step_settle failed bounced
    step 'done' payment return "${kept[bought]}" "$mug" --payment pay-bought --id "PARCEL-$tag"
    step unchanged product restock "$mug" 5 --delivery "NOTE-$tag"
    step 'done' return OLD-4 PLAIN --user dan --id OLD-RETURN
}

# Meets stored limits, bans and turns, and ends stored holds and orders.
sell_on() {
    step limit_reached cart hold "again-$tag" LIMITED --user ann
    step limit_reached cart hold "again-$tag" "$mug=2" --user "another-$tag" --key "$card"
    step_hold banned outlaw "$mug"
    step_hold changed open "$mug" --revision 1
    # Each restart is a standstill, which moves the end of a turn.
    only='del(.turn_ends_ms)' step_hold reserved browsing "$boot=3"
    step confirmed confirm CART-2
    step 'done' return OLD-2 PLAIN --user bob --id "NEW-$tag"
    step_settle sold open
    step_settle sold debit
    step_settle sold released
    step_settle refund outlaw
    step_hold cancelled first
    keep_offer second
    wait=true only='del(.deadline, .deadline_ms)' step - cart show "second-$tag"
    step_settle sold second
}

report() {
    report_state
    restart TERM
    repeat_requests
    sell_on
    restart KILL
    step - product list
    step - digest --at "$(last_event)"
}

report_restored() {
    report_stock
    report_carts
    repeat_requests
    step_settle sold open
    step_settle sold recent
}
