create table if not exists payments (payment text primary key, state text not null);
create table if not exists parcels (
  sequence bigint primary key,
  order_id text,
  payment text,
  buyer text,
  sku text,
  quantity bigint
);
create table if not exists prices (sku varchar(128) primary key, cents bigint not null);
