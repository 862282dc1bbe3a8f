create table if not exists orders (
  id text primary key,
  state text not null,
  buyer text,
  cents bigint,
  charge text unique,
  hold text
);
create table if not exists items (id text references orders, sku text, quantity bigint);
create table if not exists charges (charge text primary key);
create table if not exists parcels (sequence bigint primary key, hold text, sku text, quantity bigint);
