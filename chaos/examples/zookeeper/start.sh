# One server of ZooKeeper, with ticks of half a second: a follower gives up on its leader after 2.5 s.
. /members.sh
echo "$NUMBER" >myid
{
  printf '%s\n' dataDir=/data clientPort=2181 tickTime=500 initLimit=20 syncLimit=5 maxClientCnxns=0 \
    quorumListenOnAllIPs=true admin.enableServer=false 4lw.commands.whitelist=srvr
  for n in $NUMBERS; do echo "server.$n=$(name_of "$n"):2888:3888"; done
} >zoo.cfg
debian=/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar
official='/apache-zookeeper-3.8.0-bin/lib/*:/conf'
exec java -Xmx192m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=0 \
  -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
  -Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.quorum=info \
  -cp "$debian:$official" \
  org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg
