-- The key drops a message that comes twice.
create table if not exists orders (
  message varchar(100) primary key,
  sku varchar(128) not null,
  buyer varchar(128) not null,
  index (sku)
);
