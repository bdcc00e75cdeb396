# Answers every HTTP request with the products in the database.
use strict;
use warnings;
use IO::Socket::INET;

$SIG{CHLD} = 'IGNORE';
my ($psql) = glob '/usr/lib/postgresql/*/bin/psql';
my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 64, ReuseAddr => 1) or die "listen: $!";
while (1) {
  my $client = $server->accept or next;
  next if fork;
  while (my $line = <$client>) { last if $line eq "\r\n" }
  my $products = `timeout 2 $psql postgres://shop\@shop-db/postgres -Atc 'TABLE products'`;
  print $client $products ? "HTTP/1.0 200 OK\r\n\r\n$products" : "HTTP/1.0 503 Service Unavailable\r\n\r\n";
  exit;
}
